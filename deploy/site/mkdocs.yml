# The manual as a site; see build.sh. hooks.py makes the sidebar of docs/README.md.
site_name: SkeinMQ
docs_dir: ../../docs
site_dir: ../../build/site
hooks: [hooks.py]
not_in_nav: /adr/0*.md
validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn
theme:
  name: material
  custom_dir: theme
  font: false  # so only pages with a Mermaid diagram ask another server (unpkg.com)
  features: [content.code.copy, navigation.footer, navigation.top, search.highlight]
  palette:
    - {media: "(prefers-color-scheme: light)", scheme: default, primary: indigo}
    - {media: "(prefers-color-scheme: dark)", scheme: slate, primary: indigo}
extra_css: [manual.css]
plugins:
  - search: {separator: '[\s\-.,:/()\[\]`"=]+'}
markdown_extensions:
  - tables
  - toc: {permalink: true, toc_depth: 3}
  - pymdownx.highlight
  - pymdownx.superfences:
      custom_fences:
        - {name: mermaid, class: mermaid, format: !!python/name:pymdownx.superfences.fence_code_format ""}
