shared: [env]
