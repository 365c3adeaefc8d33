/**
 * Signs and verifies the claim that two keys belong to one person.
 *
 * Ben has joined a group on his phone and on his laptop, and so has two keys. Once he links the two
 * devices, they publish that one key is the `sameAs` the other, and the group lists him once. Any
 * member can publish such a claim, so Eve could say that her key is the same as the owner's. So a
 * claim counts only if both keys have signed it (`../cards/directory.ts`).
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { utf8 } from '../../../store/support/text.ts'
import { keyBytesOf, type KeyPair } from './person-key.ts'
import type { Verify } from './signatures.ts'

/** The claim that `person` is a further key of `sameAs`. */
export interface SameAsClaim {
  readonly person: string
  readonly sameAs?: string
  /** The signatures of `person` and of `sameAs`, in that order. */
  readonly signatures?: readonly string[]
}

export function sameAsStatement(person: string, sameAs: string): string {
  return `dynamesh same person 1 ${person} ${sameAs}`
}

export function sameAsSignatures(further: KeyPair, main: KeyPair): readonly string[] {
  const statement = utf8(sameAsStatement(further.id, main.id))
  return [further, main].map(({ seed }) => toHex(ed25519.sign(statement, keyBytesOf(seed))))
}

export async function isSignedByBoth(
  { person, sameAs, signatures = [] }: SameAsClaim,
  verify: Verify
): Promise<boolean> {
  if (sameAs === undefined) return false
  const statement = sameAsStatement(person, sameAs)
  return (
    (await verify(person, statement, signatures[0])) && verify(sameAs, statement, signatures[1])
  )
}
