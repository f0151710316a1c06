hemiola_folder(agent control)
hemiola_rarely_runs(agent)
target_link_libraries(hemiola_agent PRIVATE ${CMAKE_DL_LIBS})
