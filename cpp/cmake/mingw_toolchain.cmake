# Cross-compiles for 64-bit Windows with MinGW. Only its "posix" variant has std::thread in gcc 12.
set(CMAKE_SYSTEM_NAME Windows)
set(CMAKE_SYSTEM_PROCESSOR AMD64)
set(CMAKE_CXX_COMPILER x86_64-w64-mingw32-g++-posix)

# Static, so that the module needs no DLL of MinGW. GNU ld takes minutes to link what lld links in a
# second.
set(CMAKE_MODULE_LINKER_FLAGS_INIT "-static -s -fuse-ld=lld -fno-use-linker-plugin")
set(CMAKE_EXE_LINKER_FLAGS_INIT ${CMAKE_MODULE_LINKER_FLAGS_INIT})

list(APPEND CMAKE_FIND_ROOT_PATH /usr/x86_64-w64-mingw32)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
