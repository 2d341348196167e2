# What the author of a protocol needs: the headers of core/ and node/, and a small library. The
# engine is built on both. The wheel holds them, so that `electionlab build` works anywhere.

file(GLOB electionlab_protocol_sources CONFIGURE_DEPENDS
  ${PROJECT_SOURCE_DIR}/cpp/electionlab/core/*.cpp ${PROJECT_SOURCE_DIR}/cpp/electionlab/node/*.cpp)
file(GLOB electionlab_protocol_headers CONFIGURE_DEPENDS
  ${PROJECT_SOURCE_DIR}/cpp/electionlab/core/*.h ${PROJECT_SOURCE_DIR}/cpp/electionlab/node/*.h)

# A library fits if it was compiled with the same headers: they say how values lie in memory.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${electionlab_protocol_headers})
set(hashes "")
foreach(header IN LISTS electionlab_protocol_headers)
  file(SHA256 ${header} hash)
  string(APPEND hashes ${hash})
endforeach()
string(SHA256 hash "${hashes}")
string(SUBSTRING ${hash} 0 12 hash)
set(electionlab_made_headers ${CMAKE_CURRENT_BINARY_DIR}/include)
file(CONFIGURE OUTPUT ${electionlab_made_headers}/electionlab/node/version.h @ONLY CONTENT
"// Written by CMake: which headers these are.
#pragma once

#define EL_HEADERS_VERSION \"electionlab @PROJECT_VERSION@, headers @hash@\"
")

add_library(electionlab_protocol STATIC ${electionlab_protocol_sources})
target_include_directories(electionlab_protocol PUBLIC
  $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/cpp> $<BUILD_INTERFACE:${electionlab_made_headers}>
  $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
target_compile_features(electionlab_protocol PUBLIC cxx_std_20)
# A fused multiply-add rounds once instead of twice, so traces would differ between machines. PUBLIC,
# because protocols compute as well.
target_compile_options(electionlab_protocol
  PUBLIC $<$<COMPILE_LANG_AND_ID:CXX,GNU,Clang,AppleClang>:-ffp-contract=off>
  PRIVATE $<$<CXX_COMPILER_ID:GNU,Clang,AppleClang>:-Wconversion -Wno-sign-conversion>)
# The unity files have more sections than Windows' default object format allows.
if(MINGW)
  target_compile_options(electionlab_protocol PUBLIC -Wa,-mbig-obj)
elseif(MSVC)  # untested; EL_FIELDS needs the standard preprocessor for __VA_OPT__
  target_compile_options(electionlab_protocol PUBLIC /bigobj /Zc:preprocessor /utf-8 /fp:precise)
endif()
set_target_properties(electionlab_protocol PROPERTIES
  POSITION_INDEPENDENT_CODE ON CXX_VISIBILITY_PRESET hidden VISIBILITY_INLINES_HIDDEN ON
  UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
electionlab_warnings(electionlab_protocol)

if(WIN32)  # it cannot load a library
  return()
endif()
install(TARGETS electionlab_protocol ARCHIVE DESTINATION electionlab/lib COMPONENT python)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/cpp/electionlab/core ${PROJECT_SOURCE_DIR}/cpp/electionlab/node
  ${electionlab_made_headers}/electionlab/node
  DESTINATION electionlab/include/electionlab COMPONENT python FILES_MATCHING PATTERN "*.h")
install(FILES ${CMAKE_CURRENT_LIST_DIR}/protocol.map DESTINATION electionlab/lib COMPONENT python)
install(FILES ${CMAKE_CURRENT_LIST_DIR}/electionlab_protocol-config.cmake
  DESTINATION electionlab/lib/cmake/electionlab_protocol COMPONENT python)
