SERVICE: 'search'
