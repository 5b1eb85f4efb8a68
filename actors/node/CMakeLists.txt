synod_folders(process COLD process)
synod_folders(members COLD links members health restore admin)
synod_folders(io storage)
