hemiola_folder(sim core)
target_link_libraries(hemiola_sim PRIVATE Boost::context)
