tenant: acme
# All environments and services inherit the keys of env.yaml.
shared: [env]
# These rules apply to env.yaml in this folder and in all folders below it.
schemas:
  env:
    LOG_LEVEL: { enum: [debug, info, warn, error] }
    WORKERS: { type: integer, minimum: 1 }
    '*_PASSWORD': { x-sealed: true }
