"""`hemiola sim` takes a job's cost from the record of a real run."""


def test_a_simulated_job_takes_its_cost_from_a_real_run(hemiola):
    guessed = hemiola.run("sim", hemiola.job)
    assert guessed.returncode == 0 and "100 ns" in guessed.stderr
    hemiola.train("--quiet")
    measured = hemiola.run("sim", hemiola.job)
    assert measured.returncode == 0 and measured.stderr == "" and "runs/job/1" in measured.stdout


def test_the_removed_calibrate_command_points_to_sim(hemiola):
    assert "hemiola sim" in hemiola.refused("calibrate", hemiola.job, status=2)


def test_the_removed_prediction_of_a_run_says_what_sim_takes(hemiola):
    hemiola.train("--quiet")
    assert "a job file or a data file" in hemiola.refused("sim", "runs/job/1")
