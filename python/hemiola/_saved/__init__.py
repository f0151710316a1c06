"""What a job leaves behind: run folders, models, reports, and checkpoints at a URL."""
