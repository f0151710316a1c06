// A job without model and data, for a program that has its own loop (guest/run.h).
#pragma once

#include "job/job.h"
#include "job/job_text.h"

namespace hemiola {

// As make_job(), with the settings of [job], [sync] and [cluster]. Job::model is empty.
Job make_bare_job(const JobText& text);

}  // namespace hemiola
