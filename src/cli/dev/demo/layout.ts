/**
 * Stores what `dynamesh demo`, which runs several servers on one machine, needs again at its next
 * start. The *layout* is one file in the demo's folder with each server's name, ports and peer id.
 * A second file has the cluster's secret.
 *
 * A server keeps its ports from one start to the next, so that the other servers, and a page that
 * has stayed open, find it again.
 */
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { atomicWrite } from '../../../adapters/filesystem/atomic-write.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { createSecret } from '../../../platforms/secret.ts'
import { makeFolder } from '../../../adapters/filesystem/make-folder.ts'
import { Mutex } from '../../../store/support/mutex.ts'
import { freePorts, isPortFree } from '../../start/listen.ts'
import { reason } from '../../shell/terminal/named-file.ts'

/** Address that the servers listen on: this machine only. */
export const demoHost = '127.0.0.1'

const LAYOUT_FILE = 'demo.json'

const SECRET_FILE = 'secret'

/** The secret of the demo in `folder`, made at its first start. */
export async function demoSecret(folder: string): Promise<string> {
  const file = join(folder, SECRET_FILE)
  try {
    await makeFolder(folder)
    const known = await readFile(file, 'utf8').catch(() => '')
    if (known.trim() !== '') return known.trim()
    const secret = createSecret()
    await writeFile(file, `${secret}\n`, { mode: 0o600 })
    return secret
  } catch (error) {
    throw unwritable(folder, error)
  }
}

export function unwritable(folder: string, error: unknown): StoreError {
  return new StoreError(
    'ERR_IO',
    `The folder ${folder} cannot be written: ${reason(error)}. Choose another with --data.`,
    { cause: error }
  )
}

/** One server of the demo. *Server*, *edge* and *peer* all mean the same in this file. */
export interface EdgePlan {
  readonly name: string
  readonly data: string
  port: number
  webSocketPort: number
  /** The peer's id, which is known after its first start. */
  peerId: string | undefined
}

/**
 * Plans `count` servers in `folder`. Each keeps the ports of its last run. It gets new ones if it
 * has none, or if another program has taken one of them.
 */
export async function planEdges(folder: string, count: number): Promise<readonly EdgePlan[]> {
  const known = await readLayout(folder)
  const plans: EdgePlan[] = []
  for (let number = 1; number <= count; number++) {
    const name = `edge-${number}`
    const before = known.get(name)
    const plan = {
      name,
      data: join(folder, name),
      port: before?.port ?? 0,
      webSocketPort: before?.webSocketPort ?? 0,
      peerId: before?.peerId
    }
    plans.push(plan)
    const isUsable =
      plan.port > 0 &&
      (await isPortFree(demoHost, plan.port)) &&
      (await isPortFree(demoHost, plan.webSocketPort))
    if (!isUsable) await choosePorts(plan)
  }
  return plans
}

/** Gives a peer new ports that are free at the moment. */
export async function choosePorts(plan: EdgePlan): Promise<void> {
  const [port, webSocketPort] = await freePorts(demoHost, 2)
  plan.port = port ?? 0
  plan.webSocketPort = webSocketPort ?? 0
}

/** Serialises concurrent saves of the layout. Each call resolves once its state is on disk. */
export function layoutSaver(folder: string, plans: readonly EdgePlan[]): () => Promise<void> {
  const mutex = new Mutex()
  return () => mutex.run(() => saveLayout(folder, plans))
}

/** Remembers the peers; a crash leaves either the old file or the new one. */
export async function saveLayout(folder: string, plans: readonly EdgePlan[]): Promise<void> {
  const file = join(folder, LAYOUT_FILE)
  const peers = plans.map(({ name, port, webSocketPort, peerId }) => ({
    name,
    port,
    webSocketPort,
    peerId
  }))
  try {
    await makeFolder(folder)
    await atomicWrite(file, JSON.stringify({ peers }, undefined, 2) + '\n', { mode: 0o666 })
  } catch (error) {
    throw unwritable(folder, error)
  }
}

/**
 * Peers of the last run by name; none when there was no run or its file cannot be read. Everything
 * in that file can be rebuilt.
 */
export async function readLayout(folder: string): Promise<ReadonlyMap<string, EdgePlan>> {
  const plans = new Map<string, EdgePlan>()
  try {
    const layout: unknown = JSON.parse(await readFile(join(folder, LAYOUT_FILE), 'utf8'))
    const peers =
      typeof layout === 'object' &&
      layout !== null &&
      'peers' in layout &&
      Array.isArray(layout.peers)
        ? (layout.peers as unknown[])
        : []
    for (const peer of peers)
      if (isSavedPeer(peer)) plans.set(peer.name, { ...peer, data: join(folder, peer.name) })
  } catch {
    return plans
  }
  return plans
}

function isSavedPeer(peer: unknown): peer is EdgePlan {
  if (typeof peer !== 'object' || peer === null) return false
  const { name, port, webSocketPort, peerId } = peer as Record<string, unknown>
  const isText = typeof name === 'string' && (peerId === undefined || typeof peerId === 'string')
  return isText && isPort(port) && isPort(webSocketPort)
}

function isPort(value: unknown): boolean {
  return Number.isInteger(value) && Number(value) > 0 && Number(value) < 65_536
}
