SERVICE: 'checkout'
WORKERS: 8
