/** The part of the option `people` that only the option `history` loads: a person's signatures. */
import { SignedCards } from '../../people/cards/signed-cards.ts'
import { groupSigning, type GroupSigning } from '../../people/cards/signing.ts'
import { personSignatures } from './person-signatures.ts'
import type { FeatureDependencies } from '../device/features.ts'
import type { GroupRecord } from '../device/group-records.ts'

/**
 * A feature calls this once, when it is attached. From then on cards are signed and verified. The
 * result gives the port of each group.
 */
export function signedPeople(
  people: NonNullable<FeatureDependencies['people']>
): (record: GroupRecord) => GroupSigning {
  const signatures = personSignatures()
  people.host.signedCards = new SignedCards(signatures)
  return record => groupSigning(people.host, record, signatures)
}
