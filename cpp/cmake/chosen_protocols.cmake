# For quick builds while working on a protocol: leaves out all others but Raft, which much else needs,
# and all tests but theirs.

set(chosen ${ELECTIONLAB_PROTOCOLS})
list(REMOVE_ITEM chosen raft)
set(lines "")
foreach(name IN LISTS chosen)
  if(NOT electionlab_sources MATCHES "/protocols/[a-z]+/${name}.cpp")
    message(FATAL_ERROR "ELECTIONLAB_PROTOCOLS names '${name}', but there is no "
      "cpp/electionlab/protocols/*/${name}.cpp")
  endif()
  string(APPEND lines " protocol(${name})")
endforeach()
file(CONFIGURE OUTPUT ${electionlab_made_headers}/electionlab/catalog/chosen.h @ONLY
  CONTENT "#define EL_PROTOCOLS(protocol)@lines@\n")
set_property(SOURCE cpp/electionlab/catalog/catalog.cpp APPEND PROPERTY
  COMPILE_DEFINITIONS EL_CHOSEN_PROTOCOLS)

foreach(file IN LISTS electionlab_sources)
  get_filename_component(name ${file} NAME_WE)
  file(STRINGS ${file} is_protocol REGEX "^EL_PROTOCOL\\(" LIMIT_COUNT 1)
  if(is_protocol AND NOT name IN_LIST chosen AND NOT file MATCHES "/raft/election.cpp$")
    # A protocol's further files, such as zab_log.cpp, need its main file.
    list(FILTER electionlab_sources EXCLUDE REGEX "/protocols/[a-z]+/${name}(_[a-z]+)?\\.cpp$")
  endif()
endforeach()

function(keep_tests_of_chosen tests)
  set(kept "")
  foreach(file IN LISTS ${tests})
    get_filename_component(name ${file} NAME_WE)
    set(keep TRUE)
    if(name MATCHES "_test$")
      set(keep FALSE)
      foreach(protocol IN LISTS ELECTIONLAB_PROTOCOLS)
        if(file MATCHES "/protocols/[a-z]+/${protocol}_([a-z]+_)?test.cpp$")
          set(keep TRUE)
        endif()
      endforeach()
    endif()
    if(keep)
      list(APPEND kept ${file})
    endif()
  endforeach()
  set(${tests} ${kept} PARENT_SCOPE)
endfunction()
