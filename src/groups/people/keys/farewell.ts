/**
 * Signs and verifies *farewells*. A farewell is a key's signed statement that it is retired.
 *
 * Ben leaves a group, which deletes his private key. His device first signs a farewell, so that the
 * group stops listing him, and nobody makes him its owner (`../leaving.ts`). Without the signature,
 * any member could take anybody off the list. A farewell grants no access.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { utf8 } from '../../../store/support/text.ts'
import { objectOf, textUpTo, type Check } from '../../../dynamo/core/json-shapes.ts'
import { isKey, keyBytesOf, type KeyPair } from './person-key.ts'
import type { Verify } from './signatures.ts'

export interface Farewell {
  /** The retired public key, by which the group has known the person. */
  readonly id: string
  readonly signature: string
}

/** The most farewells in one card, which is the entry in which a device names its person. */
export const farewellsPerCardMax = 8

export const isFarewell: Check<Farewell> = objectOf({ id: isKey, signature: textUpTo(128) })

/** A key serves one group, so the signed text need not name the group. */
const statement = 'dynamesh farewell 1'

export function farewellOf({ id, seed }: KeyPair): Farewell {
  return { id, signature: toHex(ed25519.sign(utf8(statement), keyBytesOf(seed))) }
}

/** Resolves to the farewells whose signatures are valid. */
export async function signedFarewells(
  farewells: readonly Farewell[],
  verify: Verify
): Promise<readonly Farewell[]> {
  const signed: Farewell[] = []
  for (const each of farewells)
    if (await verify(each.id, statement, each.signature)) signed.push(each)
  return signed
}
