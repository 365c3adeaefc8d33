/**
 * Gives the orders a history and a hook, and compares both with what the servers' disks have taken.
 * It knows a change by the token that it adds, and asks nothing of the notes.
 */
import { declaredIn } from '../../../../../src/app/jobs/declarations.ts'
import { ChangeCapture } from '../../../../../src/app/jobs/change-capture.ts'
import { queueLists } from '../../../../../src/app/jobs/stored.ts'
import { Worker } from '../../../../../src/app/jobs/worker.ts'
import type { CheckedModel } from '../../../../../src/app/model/checked-model.ts'
import { checkedRules } from '../../../../../src/app/model/rules.ts'
import { isStoreError } from '../../../../../src/dynamo/core/errors.ts'
import { covers } from '../../../../../src/dynamo/core/versions/causal-context.ts'
import type { Dot } from '../../../../../src/dynamo/core/versions/dot.ts'
import { isWhole } from '../../../../../src/dynamo/core/versions/record-values.ts'
import type { ChangedEntry, CollectionOptions, Peer } from '../../../../../src/entry/server.ts'
import { collectionsOf, defineModel, historyOf } from '../../../../../src/entry/teams.ts'
import {
  decodeRow,
  keyOfRow,
  prefixes
} from '../../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { mergedEntry } from '../../../../../src/store/peer/collections/write-effect.ts'
import { pause } from '../../../../../src/store/support/pause.ts'
import { captureWrites } from '../../../../../src/app/runtime/write-check.ts'
import type { Process } from '../../rules/stage.ts'
import type { Ledger } from '../ledger.ts'
import { models, orderIdOf, team, type Order } from '../orders/model.ts'
import type { Scene } from '../scene.ts'
import type { Servers } from '../servers.ts'

type Told = Pick<ChangedEntry<Partial<Order>>, 'user' | 'sentBy' | 'before' | 'after'>

const declared = defineModel({
  collections: { orders: { ...models[2].collections.orders, history: true } },
  roles: { admin: { orders: 'write', members: 'manage' } }
})
const model = checkedRules(declared).model as CheckedModel
const options = model.collections.get('orders')?.options as CollectionOptions<unknown>
const webhookDown = new Error('The webhook is down.')

const tokensOf = (order: Told['before']): readonly string[] => Object.keys(order?.marks ?? {})
const adds = ({ before, after }: Told, token: string): boolean =>
  tokensOf(after).includes(token) && !tokensOf(before).includes(token)

export const captureOrders = (peer: Peer): void =>
  captureWrites(peer, new ChangeCapture(peer, model, new Set(['orders'])))

export class AfterWrites {
  /** Until then each call fails. */
  downUntilMs = 0
  readonly #scene: Scene
  readonly #ledger: Ledger
  readonly #servers: Servers
  /** By order and token, the writes that have had it. */
  readonly #taken = new Map<string, Map<string, Dot[]>>()
  readonly #calls: (Told & { readonly id: string })[] = []

  constructor(scene: Scene, ledger: Ledger, servers: Servers) {
    this.#scene = scene
    this.#ledger = ledger
    this.#servers = servers
    const { onBackEnd } = servers
    servers.onBackEnd = process => (this.#serve(process), onBackEnd(process))
  }

  /** A server has this on its disk. */
  stored(storageKey: Uint8Array, bytes: Uint8Array): void {
    const { id, record } = orderIn(storageKey, bytes) ?? {}
    if (id === undefined || record === undefined || !isWhole(record)) return
    const taken = this.#taken.get(id) ?? new Map<string, Dot[]>()
    this.#taken.set(id, taken)
    // An edit changes nothing if it arrives after the put that has removed it.
    const shown = tokensOf(mergedEntry(options, record.siblings).value as Order | undefined)
    for (const sibling of record.siblings)
      for (const token of tokensOf(mergedEntry(options, [sibling]).value as Order | undefined))
        if (shown.includes(token)) taken.set(token, [...(taken.get(token) ?? []), sibling.dot])
  }

  async dayEnds(): Promise<void> {
    const [scene, peer] = [this.#scene, this.#servers.backEnd?.peer as Peer]
    for (let look = 0; !(await scene.until(isQueueEmpty(peer, this.#servers.count))); look++) {
      if (look === 60) return scene.found('NO-CALL', 'the queue does not get empty')
      await scene.pass(5000)
    }
    const { orders } = collectionsOf(peer, models[2]).team(team)
    const stored = this.#servers.rows().flatMap(row => orderIn(...row) ?? [])
    for (const [id, taken] of this.#taken) {
      const contexts = stored.filter(each => each.id === id).map(({ record }) => record.context)
      // A write that a restore has lost for good has lost its line too.
      const isKept = (dot: Dot): boolean => contexts.some(context => covers(context, dot))
      const tokens = [...taken].flatMap(([token, dots]) => (dots.some(isKept) ? [token] : []))
      const { value } = await scene.until(orders.get(id))
      const wanted = { id, tokens, isDeleted: tokens.length > 0 && value === undefined }
      this.#compare(
        'NO-LINE',
        wanted,
        await scene.until(historyOf(orders, id, { limit: 1000 }).lines())
      )
      this.#compare(
        'NO-CALL',
        wanted,
        this.#calls.filter(call => call.id === id)
      )
    }
  }

  #compare(
    word: 'NO-LINE' | 'NO-CALL',
    { id, tokens, isDeleted }: { id: string; tokens: readonly string[]; isDeleted: boolean },
    told: readonly Told[]
  ): void {
    const scene = this.#scene
    const what = word === 'NO-LINE' ? 'line' : 'call'
    if (isDeleted) scene.count(`hooks checked: the ${what} of a delete`)
    if (isDeleted && told.every(({ after }) => after !== undefined))
      scene.found(word, `the delete of ${id} has no ${what}`)
    for (const token of tokens) {
      const [work, found] = [this.#ledger.named(token), told.filter(each => adds(each, token))]
      scene.count(`hooks checked: the ${what} of an edit`)
      if (found.length > 1) scene.count(`hooks: an edit has a second ${what}`)
      if (found.length === 0) scene.found(word, `${token} in ${id} has no ${what}`)
      else if (work === undefined || found.some(({ user }) => user === work.account.user)) continue
      else if (found.some(({ sentBy }) => sentBy === undefined) || this.#ledger.restoredAtMs < 0)
        scene.found(word, `the ${what} of ${token} in ${id} names ${found[0]?.user}`)
      else scene.count(`hooks: the ${what} of a write that brings lost edits names no author`)
    }
  }

  #serve(process: Process): void {
    const [scene, { peer, environment, isOver }] = [this.#scene, process]
    const onChange = { orders: (change: ChangedEntry<Order>) => this.#hook(process, change) }
    captureOrders(peer)
    void new Worker({
      ...declaredIn({ onChange }, declared),
      peer,
      environment,
      model,
      counts: undefined,
      // So few that changes wait on the disk, as they do after a large import.
      changesMax: scene.hasSmallBacklog ? 6 : undefined,
      app: { collections: collectionsOf(peer, declared), teams: undefined },
      nowMs: () => environment.wallMs(),
      onError: ({ error }) => {
        if (isOver() || error === webhookDown) return
        if (isStoreError(error)) scene.count(`failed background work: ${error.code}`)
        else scene.found('BROKE', `background work: ${String(error)}`)
      }
    })
  }

  async #hook({ environment, isOver }: Process, change: ChangedEntry<Order>): Promise<void> {
    const [scene, { id, before, after }] = [this.#scene, change]
    await pause(environment, scene.pick([0, 0, 50, 400, 2000]), new AbortController().signal)
    if (isOver() || scene.nowMs < this.downUntilMs) {
      scene.count('hooks: a call fails')
      throw webhookDown
    }
    const added = tokensOf(after).filter(token => adds(change, token))
    scene.note('', `the hook is told of ${id}: ${after ? added.join() : 'deleted'}`)
    for (const token of tokensOf(before))
      if (!this.#calls.some(call => call.id === id && adds(call, token)))
        scene.found('CALL-OVERTAKEN', `a later change of ${id} is told before ${token}`)
    this.#calls.push(change)
  }
}

function orderIn(storageKey: Uint8Array, bytes: Uint8Array) {
  const id = storageKey[0] === prefixes.row[0] ? orderIdOf(keyOfRow(storageKey)) : undefined
  return id === undefined ? undefined : { id, record: decodeRow(bytes).record }
}

async function isQueueEmpty(peer: Peer, r: number): Promise<boolean> {
  const reads = await Promise.all(queueLists.map(list => peer.range(list, { r, limit: 10_000 })))
  return reads.every(({ entries }) => entries.length === 0)
}
