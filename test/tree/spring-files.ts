/** A repository of Spring Cloud Config in which each rule of precedence decides a value. */
export const springFiles = {
  'application.yml': `
server: {port: 0}
demo:
  level: common
  rate: 1.0
  empty:
  none: []
  hosts: [a, b, c]
  serviceUrl: common
  routes: {'[/a.b]': x}
  users: [{name: ann, roles: [r, w]}, {name: bob}]
---
spring.config.activate.on-profile: docker
demo: {level: common-docker, zone: common-docker, hosts: [d]}
---
spring: {config: {activate: {on-profile: 'mysql & !docker'}}}
demo.db: local
---
spring.config.activate.on-profile: [docker, mysql]
demo.zone: either
`,
  'application-mysql.yml': 'demo: {level: common-mysql, pool: 1}',
  'order-service.yml': `\ufeffdemo: {level: order, service-url: order, pool: 2}
---
spring.config.activate.on-profile: default
demo.id: \${demo.level}-1
`,
  'order-service-docker.yml': 'demo: {level: order-docker, pool: 3}',
  'mail.yml': 'demo: {level: yml, from: yml}',
  'mail.properties': `demo.level=properties
demo.codes[404]=missing
#---
spring.config.activate.on-profile=docker
demo.hosts[0]=m
demo.users[0].name=eve
demo.users[0].roles[0]=r
`,
  'README.md': 'Notes',
}
