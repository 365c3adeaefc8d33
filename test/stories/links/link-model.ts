/**
 * Makes the random edits of a simulation in which a group's invite link is replaced
 * (`link-run.ts`). It is also the reference model of what the group must have under its last link.
 */
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { DataTypeCollection } from '../../../src/store/api/collections.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { counter } from '../../../src/store/crdt/data-types.ts'

const keys = 'abcdefghijklmnop'.split('')
/** Edits drift through the keys, because a later put would hide that a delete was lost. */
const drift = { keysInUse: 4, putsPerKey: 4 } as const
/** A crash right after such a write finds it in the outbox. */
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

  /** Makes an increment, a put or a delete, and describes it. One that rejects must not count. */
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
