# Sets `jobs` to the number of compilers that fit the cores and the memory which this process may use.
# `pip install` includes this file, and the scripts in dev/ run it with `cmake -P` to print the number.
# Tests set `system_root` to a folder with the /proc and /sys of a container.
cmake_minimum_required(VERSION 3.22...4.0)

macro(limit_jobs expression)
  math(EXPR most "${expression}")
  if(most LESS jobs)
    set(jobs ${most})
  endif()
endmacro()

# A compiler needs up to 1.1 GB, and pip runs beside the compilers.
macro(limit_memory megabytes)
  limit_jobs("(${megabytes} - 400) / 1200")
endmacro()

# Sets `text` to the first line of each of these files that exists, as a list.
macro(read_existing folder)
  set(text "")
  foreach(name ${ARGN})
    if(EXISTS "${folder}/${name}")
      file(STRINGS "${folder}/${name}" first_line LIMIT_COUNT 1)
      list(APPEND text "${first_line}")
    endif()
  endforeach()
endmacro()

function(count_jobs)
  foreach(name ELECTIONLAB_JOBS CMAKE_BUILD_PARALLEL_LEVEL)
    if("$ENV{${name}}" MATCHES "^[1-9][0-9]*$")
      set(jobs $ENV{${name}} PARENT_SCOPE)
      return()
    elseif(NOT "$ENV{${name}}" STREQUAL "")
      message(FATAL_ERROR "${name}=$ENV{${name}}: must be a whole number, 1 or more")
    endif()
  endforeach()

  # nproc obeys the CPU affinity, but also two variables that are meant for other programs.
  execute_process(COMMAND env -u OMP_NUM_THREADS -u OMP_THREAD_LIMIT nproc
    OUTPUT_VARIABLE jobs OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  if(NOT jobs)
    cmake_host_system_information(RESULT jobs QUERY NUMBER_OF_LOGICAL_CORES)
  endif()
  limit_jobs(16)  # the build has no more units

  if(EXISTS "${system_root}/proc/meminfo")
    file(READ "${system_root}/proc/meminfo" meminfo)
  endif()
  if(meminfo MATCHES "MemAvailable: *([0-9]+) kB")
    limit_memory("${CMAKE_MATCH_1} / 1024")
  else()  # Elsewhere, the free memory leaves out caches that the system would give up.
    cmake_host_system_information(RESULT total QUERY TOTAL_PHYSICAL_MEMORY)
    limit_memory("${total} * 2 / 3")
  endif()

  # A container or a batch system limits this process's cgroup, or one of the groups above it.
  if(EXISTS "${system_root}/proc/self/cgroup")
    file(STRINGS "${system_root}/proc/self/cgroup" cgroups)
  endif()
  foreach(cgroup IN LISTS cgroups)
    # A line is "4:memory:/a/b" in version 1 of cgroups, and "0::/a/b" in version 2.
    string(REGEX MATCH ":([^:]*):(.*)" _ "${cgroup}")
    set(folder "${system_root}/sys/fs/cgroup/${CMAKE_MATCH_1}")
    string(REPLACE "/" ";" parts "${CMAKE_MATCH_2}")
    foreach(part . ${parts})
      string(APPEND folder "/${part}")
      read_existing("${folder}" cpu.max cpu.cfs_quota_us cpu.cfs_period_us)
      if(text MATCHES "^([0-9]+)[ ;]([0-9]+)$")
        limit_jobs("(${CMAKE_MATCH_1} - 1) / ${CMAKE_MATCH_2} + 1")
      endif()
      read_existing("${folder}" memory.max memory.limit_in_bytes)
      if(text LESS 1e15)  # without a limit, it is "max" or a huge number
        limit_memory("${text} / 1048576")
      endif()
    endforeach()
  endforeach()

  if(jobs LESS 1)
    set(jobs 1)
  endif()
  set(jobs ${jobs} PARENT_SCOPE)
endfunction()

count_jobs()
if(CMAKE_SCRIPT_MODE_FILE)
  execute_process(COMMAND ${CMAKE_COMMAND} -E echo ${jobs})
endif()
