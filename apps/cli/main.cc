// The program `hemiola`: what any user of the library could write.
#include "hemiola/hemiola.h"

int main(int argc, char** argv) { return hemiola::main(argc, argv); }
