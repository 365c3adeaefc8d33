/**
 * Makes the random edits of a simulation in which a group's invite link is replaced
 * (`link-run.ts`). It is also the reference model of what the group must have under its last link.
 */
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { DataTypeCollection } from '../../../src/store/api/collections.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { counter } from '../../../src/store/crdt/data-types.ts'

const keys = 'abcdefghijklmnop'.split('')
/**
 * Edits use a window of four keys, which moves on by one key after every four puts. If all keys
 * stayed in use, a later put of a key would hide that its delete had been lost.
 */
const drift = { keysInUse: 4, putsPerKey: 4 } as const
/**
 * A write resolves once it is in the device's outbox, so it also succeeds offline, and outlasts a
 * crash.
 */
const savedHere = { until: 'saved here' } as const

export interface Contents {
  readonly count: number
  readonly texts: readonly string[]
}

const countsOf = (peer: Peer): DataTypeCollection<number> =>
  peer.collection('counts', { of: counter() })

export async function contentsOf(peer: Peer): Promise<Contents> {
  const reads = await Promise.all(keys.map(key => peer.get(key)))
  const { value: count = 0 } = await countsOf(peer).get('likes')
  return { count, texts: reads.flatMap(({ texts }) => texts.map(String)).toSorted() }
}

export class LinkModel {
  #count = 0
  #puts = 0
  /** Each put has a text of its own, which stays until somebody has read and replaced it. */
  readonly #texts = new Set<string>()

  /**
   * Makes an increment, a put or a delete, and describes it for the trace. The model records an
   * edit only after its call has resolved, so an edit that is refused must leave no trace in the
   * group.
   */
  async edit(peer: Peer, random: Prng): Promise<string> {
    if (random.below(3) === 0) {
      await countsOf(peer).update('likes', (count = 0) => count + 1, savedHere)
      return `counts to ${++this.#count}`
    }
    const index = Math.floor(this.#puts / drift.putsPerKey) + random.below(drift.keysInUse)
    const key = keys[index % keys.length] as string
    const { texts, context } = await peer.get(key)
    const text = texts.length > 0 && random.below(2) === 0 ? undefined : key + ++this.#puts
    if (text === undefined) await peer.delete(key, context, savedHere)
    else await peer.put(key, context, text, savedHere)
    for (const replaced of texts) this.#texts.delete(String(replaced))
    if (text !== undefined) this.#texts.add(text)
    return `replaces [${texts.join()}] by ${text ?? 'nothing'}`
  }

  /**
   * Compares what somebody has with the model. `texts` is sorted, so a text that is there twice
   * follows itself.
   */
  problemsOf(name: string, { count, texts }: Contents): readonly string[] {
    const lost = [...this.#texts].filter(text => !texts.includes(text))
    const extra = texts.filter((text, at) => !this.#texts.has(text) || texts[at - 1] === text)
    const miscount = `${name} counts ${count} of ${this.#count} increments`
    return [
      ...lost.map(text => `VANISHED: ${name} lacks ${text}`),
      ...extra.map(text => `UNDELETED: ${name} has ${text} again`),
      ...(count < this.#count ? [`VANISHED: ${miscount}`] : []),
      ...(count > this.#count ? [`INVENTED: ${miscount}`] : [])
    ]
  }
}
