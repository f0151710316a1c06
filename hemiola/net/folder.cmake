find_package(OpenSSL REQUIRED)
find_package(CURL REQUIRED)
hemiola_folder(net core)
target_link_libraries(hemiola_net PUBLIC OpenSSL::SSL OpenSSL::Crypto Threads::Threads
                      PRIVATE ${CMAKE_DL_LIBS})
target_include_directories(hemiola_net SYSTEM PRIVATE ${CURL_INCLUDE_DIRS})  # see membership/curl.h
