// Everything that a program needs to train with Hemiola. Start reading at run.h;
// docs/guides/own-programs.md is the tutorial.
#pragma once

#include "hemiola/core/random.h"
#include "hemiola/device_sum.h"
#include "hemiola/run.h"
