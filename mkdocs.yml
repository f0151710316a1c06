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
      - From one process to three machines: getting-started.md
      - Glossary: glossary.md
      - All pages: contents.md
      - Changelog: changelog.md
  - Guides:
      - Train a PyTorch model:
          - The training loop: python/pytorch.md
          - Trainer and Lightning: python/frameworks.md
          - Accelerate: python/accelerate.md
          - GPUs: python/gpus.md
          - Slow networks: python/local-steps.md
          - Which scheme for which link: guides/slow-links.md
      - Train large embeddings:
          - In PyTorch: python/embeddings.md
          - A click model: guides/click-model.md
          - A two-tower recommender: guides/two-towers.md
          - In NumPy: python/tables.md
      - Write your own loop:
          - In Python: python/run.md
          - In C++: guides/own-programs.md
          - Choosing a scheme: guides/choosing.md
          - The simulator: guides/simulator.md
          - What if?: guides/what-if.md
      - Train a built-in model:
          - Your data: guides/data.md
          - Using a model: guides/using-a-model.md
          - Recommendations from clicks: models/ranking.md
          - Knowledge graph embeddings: models/kge.md
          - Word vectors: models/word2vec.md
          - Topic models: models/lda.md
          - Neural networks: models/dense.md
          - The Lasso: models/lasso.md
      - Use an estimator in Python:
          - All estimators: python/README.md
          - python/recommender.md
          - python/logistic-regression.md
          - python/knowledge-graph.md
          - python/word2vec.md
  - Concepts:
      - Joining and resuming: concepts/joining-and-resuming.md
      - Bounded staleness: concepts/staleness.md
      - Hot and cold parameters: concepts/parameter-placement.md
      - Worker groups: concepts/worker-groups.md
      - Dynamic backup workers: concepts/backup-workers.md
      - Exactness against cost: concepts/trade-offs.md
  - Operations:
      - Launching: guides/launching.md
      - guides/rented-machines.md
      - Ray: python/ray.md
      - guides/runs.md
      - Reports: guides/reports.md
      - Events in Python, trackers and notebooks: python/events.md
      - guides/checkpoints.md
      - Fault tolerance: protocols/survival.md
      - reference/endings.md
      - Security: security.md
  - Benchmarks:
      - Results: reference/results.md
      - reference/scaling.md
      - reference/reproduction.md
  - Reference:
      - Overview: reference/api.md
      - Settings: generated/settings.md
      - reference/events.md
      - reference/record.md
      - reference/limits.md
      - Batch size and learning rate: reference/steps.md
      # hooks.py fills these three sections.
      - Python: generated/python/
      - C++: generated/cpp/
      - Examples: generated/examples/
  - Internals:
      - Architecture: architecture.md
      - Contributing: contributing.md
      - The cluster:
          - protocols/cluster.md
          - protocols/fleet.md
          - protocols/wire.md
      - Steps:
          - protocols/exact-steps.md
          - protocols/local-steps.md
      - Tables:
          - Consistency: protocols/tables.md
          - Placement: protocols/placement.md
          - Negative sampling: protocols/sampling.md
          - Rotate and merge: protocols/sharing.md
      - Averaging:
          - Overview: protocols/averages.md
          - All-reduce: protocols/allreduce.md
          - DiLoCo: protocols/diloco.md
          - Gossip: protocols/gossip.md
          - Groups: protocols/groups.md
          - Consensus and backup workers: protocols/backup.md
