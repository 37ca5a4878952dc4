# SPDX-License-Identifier: Apache-2.0
#
# find_package(reeve) defines the target reeve::reeve: the shared library, or the static one if
# REEVE_STATIC is set.
if(NOT TARGET reeve::reeve)
    include(CMakeFindDependencyMacro)
    find_dependency(Threads)

    # The paths are relative to this file, so the prefix can be moved or unpacked elsewhere.
    get_filename_component(reeve_libdir "${CMAKE_CURRENT_LIST_DIR}" REALPATH)
    get_filename_component(reeve_libdir "${reeve_libdir}/../.." ABSOLUTE)
    file(RELATIVE_PATH reeve_includedir "@LIBDIR@" "@PREFIX@/include")
    get_filename_component(reeve_includedir "${reeve_libdir}/${reeve_includedir}" ABSOLUTE)
    if(NOT EXISTS "${reeve_includedir}/reeve/reeve.h")
        set(reeve_includedir "@PREFIX@/include") # the library's folder is a link to another place
    endif()

    if(REEVE_STATIC)
        add_library(reeve::reeve STATIC IMPORTED)
        set_target_properties(reeve::reeve PROPERTIES
            IMPORTED_LOCATION "${reeve_libdir}/libreeve.a"
            INTERFACE_LINK_LIBRARIES "Threads::Threads;-Wl,--as-needed;ssl;crypto")
    else()
        add_library(reeve::reeve SHARED IMPORTED)
        set_target_properties(reeve::reeve PROPERTIES
            IMPORTED_LOCATION "${reeve_libdir}/libreeve.so")
    endif()
    set_target_properties(reeve::reeve PROPERTIES
        INTERFACE_INCLUDE_DIRECTORIES "${reeve_includedir}")
    unset(reeve_libdir)
    unset(reeve_includedir)
endif()
