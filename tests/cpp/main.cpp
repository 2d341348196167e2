// Compiles the main function of Catch2 version 2, which is slow and so has a file to itself.
// It is left out if the installed Catch2 comes with a compiled main function.
#define CATCH_CONFIG_MAIN
#include <catch2/catch.hpp>
