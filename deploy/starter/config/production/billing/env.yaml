SERVICE: 'billing'
