synod_folders(process COLD process)
synod_folders(members COLD links members health restore)
synod_folders(io storage)
