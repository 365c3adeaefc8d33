/**
 * A register's value has a *stamp*, which says who wrote it and what it replaced (`stamps.ts`). A
 * peer id is longer than most values, so the stamp names its writer by a *tag* of four characters.
 * A *byline* is a text that gives the peer id for one tag.
 *
 * | byline | is |
 * | --- | --- |
 * | `Qx3f=` and 40 characters | an Ed25519 peer id, *packed*: without its fixed prefix, in base 91 |
 * | `Qx3f:` and a peer id | any other peer id |
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { crc32 } from '../../dynamo/core/bytes/crc32.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { utf8 } from '../support/text.ts'

export const tagLength = 4
export const packedLength = 40

const ed25519Prefix = '12D3KooW'
const ed25519Digits = 44
const ed25519Id = /^12D3KooW[1-9A-HJ-NP-Za-km-z]{44}$/
const base58 = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz'
/** The ASCII characters from `#` to `~` that JSON does not escape. */
const base91 = Array.from({ length: 92 }, (_, at) => String.fromCodePoint(35 + at))
  .join('')
  .replace('\\', '')

/** Caches a function of a peer id, because each edit and each read of an entry asks again. */
function cached(compute: (text: string) => string): (text: string) => string {
  const results = new RecentMap<string, string>(1024)
  return text => {
    const known = results.get(text)
    if (known !== undefined) return known
    const result = compute(text)
    results.set(text, result)
    return result
  }
}

/**
 * Converts a number from one base to another. `from` and `to` are the alphabets of the two bases,
 * and the result is padded to `length` digits.
 */
function converted(digits: string, from: string, to: string, length: number): string {
  const [fromBase, toBase] = [BigInt(from.length), BigInt(to.length)]
  let number = 0n
  for (const digit of digits) number = number * fromBase + BigInt(from.indexOf(digit))
  let result = ''
  for (; result.length < length; number /= toBase)
    result = to.charAt(Number(number % toBase)) + result
  return result
}

const unpacked = (packed: string): string =>
  ed25519Prefix + converted(packed, base91, base58, ed25519Digits)

const afterTag = cached(peerId =>
  ed25519Id.test(peerId)
    ? `=${converted(peerId.slice(ed25519Prefix.length), base58, base91, packedLength)}`
    : `:${peerId}`
)

/**
 * The tag of a peer's edits. The first values of a new entry have a tag that is made for that
 * creation instead (`stampFirst` in `stamps.ts`).
 */
export const tagOfPeer: (peerId: string) => string = cached(peerId => {
  const word = crc32(utf8(peerId))
  return toBase64Url(Uint8Array.of(word >> 16, word >> 8, word))
})

export const tagOfPacked: (packed: string) => string = cached(packed => tagOfPeer(unpacked(packed)))

export const bylineOf = (peerId: string, tag: string = tagOfPeer(peerId)): string =>
  tag + afterTag(peerId)

export const bylineOfPacked = (packed: string, tag: string): string => `${tag}=${packed}`

export const tagIn = (byline: string): string => byline.slice(0, tagLength)

export const packedIn = (byline: string): string | undefined =>
  /^[\w-]{4}=[#-[\]-~]{40}$/.test(byline) ? byline.slice(tagLength + 1) : undefined

export function peerIdIn(byline: string): string {
  const packed = packedIn(byline)
  return packed === undefined ? byline.slice(tagLength + 1) : unpacked(packed)
}

/** Reads an item of a stored list, which may also be a bare peer id, with `~` for its prefix. */
export const asByline = (item: string): string =>
  /^[\w-]{4}[=:]./.test(item) ? item : bylineOf(item.replace(/^~/, ed25519Prefix))
