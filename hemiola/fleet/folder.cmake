hemiola_folder(fleet launch config storage net io core)
hemiola_rarely_runs(fleet)
