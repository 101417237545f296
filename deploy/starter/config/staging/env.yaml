# The defaults of all services in this environment.
BROKER: broker.staging.example.com
