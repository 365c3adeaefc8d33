/** What a back end does with the note on a change: it adds the line, and calls the hook. */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { hookDepthMax } from '../../dynamo/core/limits.ts'
import { mergedValue } from '../../store/peer/collections/write-effect.ts'
import type { Lane } from '../runtime/lanes.ts'
import { userOfId } from '../../store/support/own-id.ts'
import { userOfKey } from '../../store/support/user-name.ts'
import { orderItem } from '../actions/operator.ts'
import { majorityOf } from '../agree/paxos.ts'
import { isSameValue } from '../runtime/same-value.ts'
import { addLine } from '../history/write.ts'
import type { CheckedModel } from '../model/checked-model.ts'
import type { Counts } from '../quota/counts.ts'
import { hashOf, teamOfName } from '../model/ids.ts'
import { aboutId, teamListOf } from '../members/stored.ts'
import { erasedKeyOfHash, lockIn } from '../members/erasure-orders.ts'
import { callApp, stuckNameOf, type CallParts } from './calls.ts'
import { hookedNames } from './hooked.ts'
import { decodeNote, furtherKeysOf, type NoteHead } from './note.ts'
import { nameOf, placeOf } from './stored.ts'
import type { ChangedEntry } from './types.ts'

export interface ChangeParts extends CallParts {
  readonly model: CheckedModel | undefined
  readonly counts: Counts | undefined
  readonly hooks: ReadonlyMap<string, (change: ChangedEntry) => unknown>
}

type Change = NoteHead & Pick<ChangedEntry, 'before' | 'after' | 'team'>

/** What a note lacks may come with a deploy or from another server. After this time it will not. */
const patienceMs = 3_600_000
/** An erasure waits longer than this for the last writes. */
const knownMs = 1000

export class Changes {
  readonly #parts: ChangeParts
  readonly #known = new RecentMap<string, { atMs: number; answer: Promise<boolean> }>(1024)

  constructor(parts: ChangeParts) {
    this.#parts = parts
  }

  /** Resolves to true if the change has a hook to call. */
  async record(item: string, bytes: Uint8Array): Promise<boolean> {
    const change = await this.#changeIn(item, bytes)
    if (change?.keepMs !== undefined) {
      const [line, keepMs] = [{ ...change, place: placeOf(item) }, change.keepMs]
      try {
        await addLine(this.#parts, line, { keepMs, hasSpace: this.#hasSpace(change.list) })
      } catch (error) {
        // A delete must make room on a full server.
        if (change.after !== undefined || !isStoreError(error) || error.code !== 'ERR_QUOTA')
          throw error
        await addLine(this.#parts, line, { keepMs, hasSpace: false })
      }
    }
    return change?.hasHook === true
  }

  async callHook(lane: Lane, item: string, bytes: Uint8Array): Promise<void> {
    const { stuck, hooks } = this.#parts
    const [collection, change] = [nameOf(item), await this.#changeIn(item, bytes)]
    const hook = hooks.get(collection)
    if (change === undefined || stuck.isAbandoned(stuckNameOf(item))) return
    if (hook === undefined && !(await hookedNames(this.#parts)).includes(collection)) return
    const { id, list, team, before, after, user, sentBy, via, name, at, changeId } = change
    const depth = stuck.has(orderItem(stuckNameOf(item), 'retry')) ? 0 : (change.depth ?? 0)
    const author = { via: 'hook', name: collection, user, depth: depth + 1 } as const
    await callApp(this.#parts, { lane, item, id: changeId, author }, tools => {
      if (hook === undefined) throw lacking(`a hook for ${collection}`)
      if (depth >= hookDepthMax) throw runaway(list, id)
      const origin = { user, ...(sentBy && { sentBy }), via, name, at }
      return hook({ ...tools, ...origin, id, list, team, before, after, changeId })
    })
  }

  /** `undefined` for a write that has changed nothing, and for an entry that is being erased. */
  async #changeIn(item: string, first: Uint8Array): Promise<Change | undefined> {
    const { peer, surroundings, signal, model } = this.#parts
    const [keys, parts] = [furtherKeysOf(item, first), [first]]
    for (const key of keys) {
      const { values, siblings } = await peer.get(key, { ...majorityOf(peer).read, signal })
      // A back end has crashed while it deleted the note.
      if (values.length === 0 && siblings.length > 0) return undefined
      parts.push(...values.slice(0, 1))
    }
    const note = decodeNote(parts)
    const { options, scope } = model?.collections.get(nameOf(item)) ?? {}
    if (options === undefined || parts.length <= keys.length) {
      if (surroundings.wallMs() - note.at > patienceMs) return undefined
      throw lacking(options ? 'a part of a large change' : `the collection ${nameOf(item)}`)
    }
    const [before, after] = [mergedValue(options, note.before), mergedValue(options, note.after)]
    const change = {
      ...note,
      before,
      after,
      team: scope === 'team' ? teamOfName(note.list) : undefined
    }
    if (isSameValue(before, after) || (await this.#isErased(change, scope === 'private')))
      return undefined
    return change
  }

  async #isErased({ list, id, team }: Change, isPrivate: boolean): Promise<boolean> {
    const { peer, signal } = this.#parts
    const read = { ...majorityOf(peer).read, signal }
    const isDeleted = async (): Promise<boolean> => {
      const { value: about } = await teamListOf(peer, team ?? '').get(aboutId, read)
      return about !== undefined && about.name === undefined
    }
    if (team !== undefined && (await this.#lately(team, isDeleted))) return true
    const group = list.split(/[:/]/)[1] ?? ''
    const user = isPrivate ? userOfKey(group) : userOfId(id)
    if (user === undefined && !isPrivate) return false
    // The group of a user with a long name is `=HASH`.
    const key = erasedKeyOfHash(user === undefined ? group.slice(1, 64) : hashOf(user))
    return this.#lately(key + isPrivate, async () => {
      const lock = lockIn((await peer.get(key, read)).values)
      return lock !== undefined && (isPrivate || lock.entries)
    })
  }

  #lately(name: string, ask: () => Promise<boolean>): Promise<boolean> {
    const [known, atMs] = [this.#known.get(name), this.#parts.surroundings.monotonicMs()]
    if (known !== undefined && atMs - known.atMs < knownMs) return known.answer
    const answer = ask()
    this.#known.set(name, { atMs, answer })
    return answer
  }

  /** Values are kept up to three quarters of a bound. Otherwise no delete would free any space. */
  #hasSpace(list: string): boolean {
    const { counts } = this.#parts
    const account = counts?.accountOf(list)
    if (counts === undefined || account === undefined) return true
    return (
      (counts.ledger.get(account)?.bytes ?? 0) < 0.75 * (counts.bytesMaxOf(account) ?? Infinity)
    )
  }
}

const lacking = (what: string): StoreError =>
  new StoreError('ERR_NOT_FOUND', `This back end lacks ${what}. The change waits, as for a deploy.`)

const runaway = (list: string, id: string): StoreError =>
  new StoreError(
    'ERR_USAGE',
    `${hookDepthMax} hooks in a row have each caused the next, up to the entry ${JSON.stringify(id)} ` +
      `of ${JSON.stringify(list)}. Let the hook return early if via is 'hook', and then retry or abandon this call.`
  )
