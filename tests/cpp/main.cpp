// Compiles the main function of Catch2 version 2, which is slow and so has a file to itself.
// Version 3 links its own main.
#if !__has_include(<catch2/catch_test_macros.hpp>)
#define CATCH_CONFIG_MAIN
#include <catch2/catch.hpp>
#endif
