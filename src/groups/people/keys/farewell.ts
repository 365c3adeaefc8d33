/**
 * Signs and verifies *farewells*. A farewell is the last signature of a person's key, and says that
 * the key is retired. A person who leaves a group and rejoins under a new key publishes it, so that
 * she is listed only once (`former-ids.ts`).
 *
 * A farewell grants no access. It is signed because a member could otherwise take anybody off the
 * list of members.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { utf8 } from '../../../store/support/text.ts'
import { keyBytesOf, type KeyPair } from './person-key.ts'

export interface Farewell {
  readonly id: string
  readonly signature: string
}

export const farewellsPerCardMax = 8
/** A signature takes milliseconds to verify, so a flood of farewells must not hold the page. */
const verifiedMax = 16

/** A key serves one group, so the signed text need not name the group. */
const statement = 'dynamesh farewell 1'

export function farewellOf({ id, seed }: KeyPair): Farewell {
  return { id, signature: toHex(ed25519.sign(utf8(statement), keyBytesOf(seed))) }
}

/** Returns the ids that have signed their farewell. It verifies a repeated farewell once. */
export function retiredIds(farewells: readonly Farewell[]): ReadonlySet<string> {
  const distinct = new Map(farewells.map(each => [each.id + each.signature, each]))
  const signed = [...distinct.values()].slice(0, verifiedMax).filter(isSigned)
  return new Set(signed.map(({ id }) => id))
}

function isSigned({ id, signature }: Farewell): boolean {
  const bytes = fromHex(signature)
  return bytes?.length === 64 && ed25519.verify(bytes, utf8(statement), keyBytesOf(id))
}
