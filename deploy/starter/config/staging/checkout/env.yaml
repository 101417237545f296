SERVICE: 'checkout'
