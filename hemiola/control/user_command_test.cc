#include "hemiola/control/user_command.h"

#include <gtest/gtest.h>

namespace hemiola {
namespace {

TEST(UserCommand, A_job_is_named_after_its_script_and_not_after_the_interpreter) {
  EXPECT_EQ(job_name_of({"python", "train.py", "other.py"}), "train");
  EXPECT_EQ(job_name_of({"/usr/bin/python3.12", "-u", "-W", "ignore", "src/tune.py"}), "tune");
  EXPECT_EQ(job_name_of({"python3", "-m", "project.train", "config.py"}), "project.train");
  EXPECT_EQ(job_name_of({"uv", "run", "train.py"}), "train");
  EXPECT_EQ(job_name_of({"./train.py"}), "train");
  EXPECT_EQ(job_name_of({"python", "-c", "pass", "data.py"}), "python");
  EXPECT_EQ(job_name_of({"./mine", "config.py"}), "mine");
}

TEST(UserCommand, Only_commands_that_start_Python_count_as_Python) {
  EXPECT_TRUE(runs_python({"python", "-c", "pass"}));
  EXPECT_TRUE(runs_python({"env", "A=1", "python3", "train.py"}));
  EXPECT_TRUE(runs_python({"uv", "run", "trl", "sft"}));
  EXPECT_TRUE(runs_python({"bash", "train.sh"}));
  EXPECT_TRUE(runs_python({"ldd"}));  // a script on the PATH
  EXPECT_FALSE(runs_python({"ls"}));
  EXPECT_FALSE(runs_python({"env", "A=1", "./mine"}));
  EXPECT_FALSE(runs_python({"./pythonic", "train.py"}));
}

}  // namespace
}  // namespace hemiola
