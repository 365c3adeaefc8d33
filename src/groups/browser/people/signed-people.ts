/**
 * Connects the option `history` to the option `people`, so that a page can sign as its user. It is
 * a file of its own, so that a page without a history does not load the code for signatures.
 */
import { SignedCards } from '../../people/cards/signed-cards.ts'
import { groupSigning, type GroupSigning } from '../../people/cards/signing.ts'
import { personSignatures } from './person-signatures.ts'
import type { FeatureDependencies } from '../device/features.ts'
import type { GroupRecord } from '../device/group-records.ts'

/**
 * Call this once, before any group opens. From then on the device signs its entries in each group's
 * list of people, and verifies those of others. The returned function gives the calls that sign and
 * verify for one group.
 */
export function signedPeople(
  people: NonNullable<FeatureDependencies['people']>
): (record: GroupRecord) => GroupSigning {
  const signatures = personSignatures()
  people.host.signedCards = new SignedCards(signatures)
  return record => groupSigning(people.host, record, signatures)
}
