/**
 * Signs and verifies the statement that two keys belong to one person. A person has two keys in a
 * group if two of her devices joined it before they were linked. Any member can write any *card*
 * (`directory.ts`), so with a roster of format 2 such a claim counts only if both keys have signed it.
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

/** A signature takes milliseconds to verify, so a flood of claims must not hold the page. */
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
