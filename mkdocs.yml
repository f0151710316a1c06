# The documentation site, which scripts/docs.sh builds. The pages are written for reading in the
# repository, and scripts/site/hooks.py adapts their links and adds the generated pages.
site_name: Hemiola
site_description: Fault-tolerant, elastic distributed training for machines of unequal speed
site_dir: build/site
use_directory_urls: false  # so that only the search needs a web server
hooks: [scripts/site/hooks.py]

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

theme:
  name: material
  font: false  # the site loads nothing from other servers
  icon: {logo: material/metronome}
  favicon: assets/icon.svg
  features:
    - content.code.copy
    - navigation.footer
    - navigation.sections
    - navigation.tabs
    - navigation.top
    - search.highlight
  palette:
    - media: "(prefers-color-scheme: light)"
      scheme: default
      primary: blue grey
      toggle: {icon: material/weather-night, name: Switch to dark colours}
    - media: "(prefers-color-scheme: dark)"
      scheme: slate
      primary: blue grey
      toggle: {icon: material/weather-sunny, name: Switch to light colours}
extra_css: [assets/site.css]

markdown_extensions:
  - tables
  - toc: {permalink: true, toc_depth: 3}
  - pymdownx.highlight
  - pymdownx.superfences

plugins:
  # Names are split at punctuation, so that a search for `cache_mb` finds `sync.cache_mb`.
  - search: {separator: '[\s\-.,:;=()\[\]{}"/]+'}
  - mkdocstrings:
      handlers:
        python:
          paths: [python]
          options:
            allow_inspection: false  # reads the sources, so nothing has to be compiled or installed
            docstring_options: {warn_missing_types: false}
            docstring_section_style: list
            filters: ["!^_"]
            inherited_members: true
            line_length: 90
            members_order: source
            merge_init_into_class: true
            separate_signature: true
            show_bases: false
            show_root_heading: true
            show_signature_annotations: true
            show_source: false

nav:
  - Getting started:
      - Overview: index.md
      - Getting started: getting-started.md
      - Glossary: glossary.md
      - All pages: contents.md
      - Changelog: changelog.md
  - PyTorch:
      - Programs that need no change: python/unchanged.md
      - The training loop: python/pytorch.md
      - Trainer, TRL and Lightning: python/frameworks.md
      - Accelerate: python/accelerate.md
      - GPUs: python/gpus.md
      - Choosing a scheme: guides/choosing.md
      - Slow networks: python/local-steps.md
      - Large embeddings: python/embeddings.md
      - Joining and resuming: concepts/joining-and-resuming.md
  - Running jobs:
      - Launching: guides/launching.md
      - Rented and spot machines: guides/rented-machines.md
      - Watching a job: guides/watching.md
      - Ray: python/ray.md
      - Failures and checkpoints: guides/failures.md
      - Runs and their folders: guides/runs.md
      - Reports: guides/reports.md
      - Trackers and events: python/events.md
      - The simulator: guides/simulator.md
      - Security: security.md
  - NumPy and C++:
      - Tables: python/tables.md
      - Your own loop in Python: python/run.md
      - Your own loop in C++: guides/own-programs.md
  - Built-in models:
      - Your data: guides/data.md
      - Using a model: guides/using-a-model.md
      - Estimators in Python: python/README.md
      - Recommenders: models/recommender.md
      - Linear models: models/linear.md
      - Knowledge graphs: models/kge.md
      - Word vectors: models/word2vec.md
      - Topic models: models/lda.md
      - Neural networks: models/dense.md
      - Batch size and learning rate: reference/steps.md
  - Research:
      - Bounded staleness: concepts/staleness.md
      - Hot and cold parameters: concepts/parameter-placement.md
      - Worker groups: concepts/worker-groups.md
      - Dynamic backup workers: concepts/backup-workers.md
      - Exactness against cost: concepts/trade-offs.md
      - The papers' experiments: reference/reproduction.md
  - Reference:
      - Python, C++ and settings: reference/api.md
      - Limits: reference/limits.md
      - Benchmarks: reference/results.md
      - Settings: generated/settings.md
      - Events and exit codes: reference/events.md
      - The record of a run: reference/record.md
      # hooks.py fills these three sections.
      - Python: generated/python/
      - C++: generated/cpp/
      - Examples: generated/examples/
  - Internals:
      - Architecture: architecture.md
      - Contributing: contributing.md
      - The cluster: protocols/cluster.md
      - The fleet: protocols/fleet.md
      - Standbys: protocols/standbys.md
      - The wire: protocols/wire.md
      - Exact and local steps: protocols/exact-steps.md
      - Audits: protocols/audits.md
      - Tables: protocols/tables.md
      - Placement and sampling: protocols/placement.md
      - Recovery: protocols/survival.md
      - Snapshots: protocols/snapshots.md
      - Averaging: protocols/averages.md
