# For config/manual/site/build. pages.py adds the pages and the navigation that ../README.md lists.
site_name: Synod
docs_dir: assets
site_dir: ../../../build/manual
use_directory_urls: false
strict: true
hooks: [pages.py]
extra_css: [manual.css]
markdown_extensions: [attr_list] # for the anchors that pages.py gives to headings
theme:
  name: readthedocs
  highlightjs: false # The theme would load it from another host.
