/**
 * Signs and verifies the claim that two keys belong to one person.
 *
 * Ben has joined a group on his phone and on his laptop, and so has two keys. Once he links the two
 * devices, they publish that one key is the `sameAs` the other, and the group lists him once. Any
 * member can publish such a claim, so Eve could say that her key is the same as the owner's. So a
 * claim counts only if both keys have signed it (`../cards/directory.ts`).
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { fromHex, toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { utf8 } from '../../../store/support/text.ts'
import { keyBytesOf, type KeyPair } from './person-key.ts'

/** The claim that `person` is a further key of `sameAs`. */
export interface SameAsClaim {
  readonly person: string
  readonly sameAs?: string
  /** The signatures of `person` and of `sameAs`, in that order. */
  readonly signatures?: readonly string[]
}

/**
 * `signedClaims` verifies only this many of a group's distinct claims, and ignores the rest. Each
 * takes milliseconds, so a flood of them would freeze the page.
 */
const verifiedMax = 8

export function sameAsStatement(person: string, sameAs: string): string {
  return `dynamesh same person 1 ${person} ${sameAs}`
}

export function sameAsSignatures(further: KeyPair, main: KeyPair): readonly string[] {
  const statement = utf8(sameAsStatement(further.id, main.id))
  return [further, main].map(({ seed }) => toHex(ed25519.sign(statement, keyBytesOf(seed))))
}

/** Returns the claims that both keys have signed. It verifies a repeated claim once. */
export function signedClaims(claims: readonly SameAsClaim[]): readonly SameAsClaim[] {
  const distinct = new Map(
    claims
      .filter(({ signatures }) => signatures !== undefined)
      .map(claim => [[claim.person, claim.sameAs, claim.signatures].join(), claim])
  )
  return [...distinct.values()].slice(0, verifiedMax).filter(isSignedByBoth)
}

function isSignedByBoth({ person, sameAs, signatures = [] }: SameAsClaim): boolean {
  if (sameAs === undefined) return false
  const statement = utf8(sameAsStatement(person, sameAs))
  return [person, sameAs].every((id, index) => {
    const bytes = fromHex(signatures[index] ?? '')
    return (
      bytes?.length === 64 && ed25519.verify(bytes, statement, keyBytesOf(id), { zip215: false })
    )
  })
}
