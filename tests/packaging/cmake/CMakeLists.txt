# A program outside this project that finds the installed engine; dev/test.sh builds and runs it.
cmake_minimum_required(VERSION 3.22...4.0)
project(electionlab_user LANGUAGES CXX)

find_package(electionlab REQUIRED)
add_executable(elect elect.cpp)
target_link_libraries(elect PRIVATE electionlab::electionlab)
