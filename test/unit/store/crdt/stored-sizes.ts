/** A record of about 200 bytes, and what its visits leave of it. Each visit is a new page. */
import type { SiblingInfo } from '../../../../src/store/api/requests.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import type { Release } from './conflict-histories.ts'
import { requestOf } from './pages.ts'

type Types = Pick<Release['types'], 'flag' | 'number' | 'record' | 'text'>
export interface Item {
  readonly title: string
  readonly price: number
  readonly isDone: boolean
}

export const typeOf = ({ flag, number, record, text }: Types) =>
  record({ title: text(), price: number(), isDone: flag() })
export const milk: Item = { title: 'Oat milk', price: 249, isDone: false }

export const changes: readonly ((item: Item, visit: number) => Item)[] = [
  item => ({ ...item, isDone: !item.isDone }),
  (item, visit) => ({ ...item, title: `Milk ${visit}` }),
  (item, visit) => ({ ...item, price: 200 + (visit % 97) })
]

/** The bytes of an entry after so many `visits` of some `devices`, which edit so many `fields`. */
export function bytesAfter(
  release: Release,
  visits: number,
  devices: number,
  fields: number
): number {
  const chance = prng(1)
  const random = { bytes: (length: number) => Uint8Array.from({ length }, () => chance.below(256)) }
  const format = release.dataTypeFormat({ of: typeOf(release.types) })
  let siblings: SiblingInfo[] = []
  for (let visit = 0; visit <= visits; visit++) {
    const peerId = `12D3KooW${String(1 + (visit % devices)).repeat(44)}`
    const actors = new release.Actors({ peerId, hasRefused: false }, random)
    const old = format.read(siblings).value
    const item = old === undefined ? milk : (changes[visit % fields]?.(old, visit) ?? old)
    const writer = actors.writer('milk', 1_800_000_000_000 + visit * 60_000, old === undefined)
    const value = format.write(siblings, item, writer)
    siblings = [{ value, dot: 'ab', requestId: requestOf(String(visit)) } as SiblingInfo]
  }
  return siblings[0]?.value?.length ?? 0
}
