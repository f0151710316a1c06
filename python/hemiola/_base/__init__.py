"""What all other parts use: errors, arguments, files, events, and the C++ program."""
