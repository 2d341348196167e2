# Cross-compiles for Pyodide with the emscripten on the PATH. The flags are those of Pyodide's ABI.
execute_process(COMMAND em-config EMSCRIPTEN_ROOT
  OUTPUT_VARIABLE emscripten_root OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
include(${emscripten_root}/cmake/Modules/Platform/Emscripten.cmake)

set(CMAKE_CXX_FLAGS_INIT "-fPIC -fwasm-exceptions -sSUPPORT_LONGJMP=wasm")
# A Python module is a "side module". Without that setting, em++ writes a plain object file.
# The objects are optimised already. Linking above -O1 needs a newer binaryen than conda-forge's.
set(CMAKE_MODULE_LINKER_FLAGS_INIT "-O1 -sSIDE_MODULE=2 -sEXPORTED_FUNCTIONS=_PyInit__core")
# The C++ tests run under node, and read the golden files.
set(CMAKE_EXE_LINKER_FLAGS_INIT "-O0 -sNODERAWFS -sALLOW_MEMORY_GROWTH -sSTACK_SIZE=4MB")
