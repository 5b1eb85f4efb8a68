synod_folders(process COLD process)
synod_folders(members COLD members restore)
synod_folders(io storage transport)
