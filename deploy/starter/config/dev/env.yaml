# The defaults of all services in this environment.
BROKER: broker.dev.example.com
LOG_LEVEL: debug
