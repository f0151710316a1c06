// The one header that a program includes.
#pragma once

#include "hemiola/cli/program.h"
