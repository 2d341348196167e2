# Cross-compiles for 64-bit Windows with MinGW. Only its "posix" variant has std::thread in gcc 12.
set(CMAKE_SYSTEM_NAME Windows)
set(CMAKE_SYSTEM_PROCESSOR AMD64)
set(CMAKE_CXX_COMPILER x86_64-w64-mingw32-g++-posix)

# Static, so that the module needs no DLL of MinGW.
set(CMAKE_MODULE_LINKER_FLAGS_INIT "-static -s")
# GNU ld takes many minutes for the unoptimised C++ tests, so lld links them. Debian's MinGW ignores
# -fuse-ld=lld, but it follows a spec file.
file(WRITE ${CMAKE_BINARY_DIR}/lld.specs "*linker:\nld.lld\n")
set(CMAKE_EXE_LINKER_FLAGS_INIT "-static -s -fno-use-linker-plugin -specs=lld.specs")

list(APPEND CMAKE_FIND_ROOT_PATH /usr/x86_64-w64-mingw32)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
