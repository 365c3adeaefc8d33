/**
 * A primary of Valkey with two replicas, if it is installed. Each flushes its log at every write,
 * and a put waits for the disks of the primary and of one replica. Valkey keeps all data in memory.
 */
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { freePorts } from '../../../src/cli/start/listen.ts'

export interface Valkey {
  readonly put: () => Promise<unknown>
  stop(): Promise<unknown>
}

export async function startValkey(folder: string, valueBytes: number): Promise<Valkey | undefined> {
  if (spawnSync('valkey-server', ['--version']).status !== 0) return undefined
  const ports = await freePorts('127.0.0.1', 3)
  const [primary = 0] = ports
  const children = ports.map(port => {
    const home = join(folder, `valkey-${port}`)
    mkdirSync(home)
    const flags = `--bind 127.0.0.1 --port ${port} --appendonly yes --appendfsync always`
    const role =
      port === primary ? '--repl-diskless-sync-delay 0' : `--replicaof 127.0.0.1 ${primary}`
    return spawn('valkey-server', `${flags} ${role}`.split(' '), { cwd: home, stdio: 'ignore' })
  })
  const stop = (): Promise<unknown> =>
    Promise.all(children.filter(child => child.kill('SIGKILL')).map(child => once(child, 'exit')))

  const value = 'v'.repeat(valueBytes)
  /** WAITAOF blocks its connection, so each put in flight has one. */
  const idle: Socket[] = []
  let keys = 0
  const put = async (): Promise<void> => {
    const socket =
      idle.pop() ??
      connect({ host: '127.0.0.1', port: primary, noDelay: true }).on('error', () => undefined)
    socket.write(command('SET', `key:${keys++}`, value) + command('WAITAOF', '1', '1', '0'))
    await acknowledged(socket)
    idle.push(socket)
  }
  for (let attempt = 0; attempt < 300; attempt++) {
    if (
      await put().then(
        () => true,
        () => false
      )
    )
      return { put, stop }
    await pause(100)
  }
  await stop()
  throw new Error('Valkey took no write')
}

function command(...words: readonly string[]): string {
  return `*${words.length}\r\n${words.map(word => `$${word.length}\r\n${word}\r\n`).join('')}`
}

async function acknowledged(socket: Socket): Promise<void> {
  for (let answer = ''; !/^\+OK\r\n\*2\r\n:1\r\n:[12]\r\n$/.test(answer);) {
    answer += String((await once(socket, 'data'))[0])
    if (answer.includes('-')) throw new Error(`Valkey answered ${answer}`)
  }
}
