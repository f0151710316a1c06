#include "cli/program.h"

int main(int argc, char** argv) { return hemiola::main(argc, argv); }
