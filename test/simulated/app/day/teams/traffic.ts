/** Tells the ledger of rights what the servers take from each device, and what they give to it. */
import type { PeerId } from '../../../../../src/dynamo/core/identifiers.ts'
import { listOfPrefix } from '../../../../../src/dynamo/core/ring/two-part-key.ts'
import type { Message } from '../../../../../src/dynamo/protocol/wire/messages.ts'
import type { Scene } from '../scene.ts'
import { spotOfFile, spotOfKey, spotOfList, textOf, type Spot } from './model.ts'
import type { Deed, Rights } from './rights.ts'

export class Traffic {
  /** The user of each device's peer. */
  readonly users = new Map<PeerId, string>()
  readonly #scene: Scene
  readonly #rights: Rights
  readonly #requests = new Map<string, { readonly message: Message; readonly atMs: number }>()

  constructor(scene: Scene, rights: Rights) {
    this.#scene = scene
    this.#rights = rights
  }

  sent(from: PeerId, to: PeerId, message: Message): void {
    const [{ nowMs }, user] = [this.#scene, this.users.get(to)]
    if (this.users.has(from) && 'id' in message)
      this.#requests.set(`${from} ${to} ${message.id}`, { message, atMs: nowMs })
    if (user === undefined) return
    const request = 'id' in message ? this.#requests.get(`${to} ${from} ${message.id}`) : undefined
    const served = (deed: Deed, spot: Spot | undefined): void => {
      // A write is stored some time before its answer, and a watch is answered long after its request.
      const atMs = deed === 'write' ? (request?.atMs ?? nowMs) : nowMs
      if (spot !== undefined)
        this.#rights.served(user, deed, spot, atMs, `${spot.collection} (${message.type})`)
    }
    for (const key of takenKeys(request?.message, message)) served('write', spotOfKey(key))
    for (const spot of givenSpots(request?.message, message)) served('read', spot)
  }

  /** The handler for files has answered. */
  answered(user: string, request: Request, { ok }: Response, askedAtMs: number): void {
    const { pathname, search } = new URL(request.url)
    const spot = spotOfFile(pathname.slice('/files/'.length))
    // A user may always ask about her own upload, and take back one that was never stored.
    const isTakenBack = request.method === 'DELETE' && spot?.author === user
    if (!ok || spot === undefined || search.includes('state') || isTakenBack) return
    const deed = request.method === 'GET' ? 'read' : 'write'
    this.#rights.served(user, deed, spot, askedAtMs, `a file (${request.method})`)
  }
}

function takenKeys(request: Message | undefined, reply: Message): readonly Uint8Array[] {
  if (request?.type === 'forward-put' && reply.type === 'put-result')
    return reply.status === 'ok' ? [request.key] : []
  if (request?.type === 'handoff' && reply.type === 'handed-off')
    return reply.stored.flatMap(at => request.entries[at]?.key ?? [])
  return []
}

function givenSpots(request: Message | undefined, reply: Message): readonly (Spot | undefined)[] {
  const ofList = (prefix: Uint8Array): Spot | undefined => spotOfList(textOf(listOfPrefix(prefix)))
  if (reply.type === 'fetched-range') return reply.entries.map(({ key }) => spotOfKey(key))
  if (reply.type === 'handed-off') return reply.copies.map(({ key }) => spotOfKey(key))
  if (reply.type === 'list-changed') return reply.items.length > 0 ? [ofList(reply.list)] : []
  if (request?.type === 'follow-list' && reply.type === 'list-page')
    return reply.items.length > 0 ? [ofList(request.list)] : []
  if (request?.type === 'fetch' && reply.type === 'fetched')
    return reply.record === undefined ? [] : [spotOfKey(request.key)]
  return []
}
