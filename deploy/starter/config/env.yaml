# The defaults of all services in all environments.
LOG_LEVEL: info
TIME_ZONE: UTC
WORKERS: 2
