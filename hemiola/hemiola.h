// The one header that a program includes; docs/guides/own-programs.md is its tutorial.
#pragma once

#include "cli/program.h"  // main(): the command line, with your models
#include "hemiola/core/random.h"
#include "hemiola/guest/run.h"  // run(), simulate(): your own loop
