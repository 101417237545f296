/*
 * The source folders that keep 120 columns and have no limit of branches. A pattern covers only the files directly in a
 * folder, so a new subfolder has the strict limits. Remove a folder after you have rewritten it. Add one only for files
 * that move there unchanged.
 */
export default [
  '{app,console,discovery,lib,model,presentation,tools}',
  'cli/{api,certificates,failures,files,options,processes,sealing,terminal,transfer,transfer/other-systems,tree}',
  'cli/commands/{access,agent,backup,cluster,copy,data,data/notices,locks,node,node/demo,rollouts,schema,secrets}',
  'cli/tree/{export,folder,git,spring}',
  'clients/{node,node/src,node/src/disk}',
  'console/{api,manual,pages,parts,parts/flag,parts/sso,parts/text}',
  'console/pages/{access,changes,collection,compare,operations,proposal,service}',
  'discovery/kubernetes',
  'formats/{backup,config,config/edit,config/parse,config/render}',
  'lib/{disk,pacing}',
  'model/{json,json/patch,sealed}',
  'plugins/{api,auth,connections,discovery,expiry,fairness,feed,feed/moves,http,locks}',
  'plugins/{metrics,queue,raft,retention,storage,tls}',
  'plugins/api/{access,changes,cluster,docs,downloads,errors,health,history,keys,keys/lists,leases,receipts}',
  'plugins/auth/{callers,credentials,files,jwt,rights,visibility}',
  'plugins/features/{console,consul,delivery,git,git/routes,schemas,schemas/routes,schemas/validator,webhooks}',
  'plugins/features/delivery/{consumers,proposals,routes,routes/consumers,routes/proposals,routes/protection}',
  'plugins/http/{cors,fast-path,json,problems,stalled-clients,validation}',
  'plugins/raft/{core,log,membership,peer-api,recovery,requests,runtime,snapshot-transfer,transport}',
  'storage/{apply,backup,database,engine,plan,read,rows,salvage,snapshots}',
  'tools/release',
]
