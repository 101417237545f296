# The defaults of all services in this environment.
BROKER: broker.production.example.com
LOG_LEVEL: warn
