/** Makes one process sick from the outside, in the same way for each contender. */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'

export interface Server {
  readonly child: ChildProcess
  /** Each server has a group id of its own, by which the packet filter knows its sockets. */
  readonly gid: number
}

type Cure = () => unknown

async function delaySyncs({ child }: Server, ms: number): Promise<Cure> {
  const calls = 'fsync,fdatasync'
  const options = [
    '-f',
    '-o',
    '/dev/null',
    `-etrace=${calls}`,
    `-einject=${calls}:delay_exit=${ms}ms`
  ]
  const strace = spawn('strace', [...options, '-p', `${child.pid}`])
  const [line] = await once(strace.stderr, 'data')
  if (!String(line).includes('attached')) throw new Error(String(line))
  return () => strace.kill('SIGKILL')
}

function dropPackets({ gid }: Server, percent: number): Cure {
  const share = percent < 100 ? `numgen random mod 100 < ${percent}` : ''
  const chain = `type filter hook output priority 0; meta skgid ${gid} ${share} meta mark set 1;`
  // A packet that is dropped on its way out is reported to its sender, so it is dropped on arrival.
  const arrival = 'type filter hook input priority 0; meta mark 1 drop;'
  execFileSync('nft', [
    `table ip sick { chain leaving { ${chain} }; chain arriving { ${arrival} }; }`
  ])
  return () => execFileSync('nft', ['delete table ip sick'])
}

/** Each returns its cure, or `undefined` if this server cannot have the fault. */
export const faults: Record<string, (server: Server) => Promise<Cure> | Cure | undefined> = {
  'is well': () => () => undefined,
  'has a disk of 500 ms': server => delaySyncs(server, 500),
  'has a disk that hangs': server => delaySyncs(server, 60_000),
  // Not every kernel can delay packets, so `far-away.ts` does it within a process of Node.js.
  'is 200 ms away': ({ child }) => {
    if (!child.connected) return undefined
    child.kill('SIGUSR2')
    return () => child.kill('SIGUSR2')
  },
  'loses 5 % of its packets': server => dropPackets(server, 5),
  'hears, and is not heard': server => dropPackets(server, 100),
  'is stopped': ({ child }) => {
    child.kill('SIGSTOP')
    return () => child.kill('SIGCONT')
  },
  'is killed': ({ child }) => {
    child.kill('SIGKILL')
    return () => undefined
  }
}
