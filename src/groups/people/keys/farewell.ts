/**
 * Signs and verifies *farewells*. A farewell is a key's signed statement that it is retired.
 *
 * Ben leaves a group, which deletes his private key, and later rejoins under a new key. The group
 * would list him twice. So his device signs a farewell before it deletes the key, and publishes it
 * when he is back (`../former-ids.ts`). Without the signature, any member could take anybody off
 * the list. A farewell grants no access.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { utf8 } from '../../../store/support/text.ts'
import { keyBytesOf, type KeyPair } from './person-key.ts'

export interface Farewell {
  /** The retired public key, by which the group has known the person. */
  readonly id: string
  readonly signature: string
}

/** The most farewells in one card, which is the entry in which a device names its person. */
export const farewellsPerCardMax = 8
/**
 * At most this many farewells are verified. Each takes milliseconds, so a flood of them would
 * freeze the page.
 */
const verifiedMax = 16

/** A key serves one group, so the signed text need not name the group. */
const statement = 'dynamesh farewell 1'

export function farewellOf({ id, seed }: KeyPair): Farewell {
  return { id, signature: toHex(ed25519.sign(utf8(statement), keyBytesOf(seed))) }
}

/** Returns the ids of the farewells whose signatures are valid. A repeated one is verified once. */
export function retiredIds(farewells: readonly Farewell[]): ReadonlySet<string> {
  const distinct = new Map(farewells.map(each => [each.id + each.signature, each]))
  const signed = [...distinct.values()].slice(0, verifiedMax).filter(isSigned)
  return new Set(signed.map(({ id }) => id))
}

function isSigned({ id, signature }: Farewell): boolean {
  const bytes = fromHex(signature)
  return bytes?.length === 64 && ed25519.verify(bytes, utf8(statement), keyBytesOf(id))
}
