synod_sources(synod_store replacements.cpp)
