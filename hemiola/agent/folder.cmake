hemiola_folder(agent control)
hemiola_rarely_runs(agent)
