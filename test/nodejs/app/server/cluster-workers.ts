/** Runs two apps as PM2's cluster mode does, and prints the ports on which each listens. */
import cluster from 'node:cluster'
import { subscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import type { AddressInfo, Server } from 'node:net'
import { join } from 'node:path'
import process from 'node:process'

if (cluster.isPrimary) {
  const workers = ['one', 'other'].map(name => cluster.fork({ APP: name }))
  const messages = await Promise.all(workers.map(worker => once(worker, 'message')))
  for (const worker of workers) worker.process.kill('SIGKILL')
  process.stdout.write(JSON.stringify(messages.flatMap(([ports]) => ports as number[])))
} else {
  const servers = new Set<Server>()
  subscribe('tracing:net.server.listen:asyncStart', message =>
    servers.add((message as { server: Server }).server)
  )
  const { startServer } = await import('../../../../src/entry/server.ts')
  await startServer({
    cluster: 'shop',
    data: join(process.argv[2] ?? '', process.env['APP'] ?? ''),
    login: () => undefined,
    peer: { partitions: 64, listen: ['/ip4/127.0.0.1/tcp/0'] }
  })
  process.send?.(
    [...servers].flatMap(server => (server.address() as Partial<AddressInfo>).port ?? [])
  )
}
