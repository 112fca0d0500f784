# `make manual` builds the pages of docs/ as a web site, which loads nothing from other hosts.
site_name: Tangleway
site_dir: build/manual
use_directory_urls: false
hooks: [docs/navigation.py]
extra_css: [manual.css]
exclude_docs: |
  *.py
  moved.toml
  __pycache__/

# A link to a missing page, picture or heading fails the build.
strict: true
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false
  features: [content.code.copy, navigation.footer, search.highlight]
  palette:
    - { media: "(prefers-color-scheme: light)", scheme: default, primary: teal }
    - { media: "(prefers-color-scheme: dark)", scheme: slate, primary: teal }

plugins: [search]

markdown_extensions:
  - pymdownx.highlight
  - pymdownx.superfences
  - toc:
      permalink: true
      toc_depth: 3
      # The same anchors as on GitHub.
      slugify: !!python/object/apply:pymdownx.slugs.slugify { kwds: { case: lower } }
