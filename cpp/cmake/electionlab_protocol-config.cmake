# find_package(electionlab_protocol): what a protocol in a library of its own is compiled with.

if(NOT TARGET electionlab::protocol)
  get_filename_component(electionlab_folder ${CMAKE_CURRENT_LIST_DIR}/../../.. ABSOLUTE)
  add_library(electionlab::protocol STATIC IMPORTED)
  set_target_properties(electionlab::protocol PROPERTIES
    IMPORTED_LOCATION ${electionlab_folder}/lib/libelectionlab_protocol.a
    INTERFACE_INCLUDE_DIRECTORIES ${electionlab_folder}/include
    INTERFACE_COMPILE_FEATURES cxx_std_20
    INTERFACE_COMPILE_OPTIONS "-fvisibility=hidden;-ffp-contract=off")
  if(APPLE)
    target_link_options(electionlab::protocol INTERFACE "-Wl,-exported_symbol,_electionlab_*")
  else()
    target_link_options(electionlab::protocol INTERFACE
      -Wl,-z,defs -Wl,--version-script=${electionlab_folder}/lib/protocol.map)
  endif()
endif()
