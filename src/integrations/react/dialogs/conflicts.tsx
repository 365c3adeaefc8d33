/** The review of conflicts in a group, which knows the writers' names and the user's role. */
/** @jsxImportSource react */
import type { ReactNode } from 'react'
import type { Group } from '../../../groups/api/groups.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { ConflictReview, type ConflictReviewProps } from '../conflict-review.tsx'
import { usePeople } from '../use-groups.ts'
import { useDialogs } from './provider.tsx'

type BannerProps<Value> = Omit<ConflictReviewProps<Value>, 'nameOf' | 'isReadOnly' | 'words'> & {
  readonly group: Group
}

/**
 * `ConflictReview` for a collection of a group, which names the person who wrote each value. Its
 * texts are the `words` of the dialogs' provider. A viewer sees the values, and gets no buttons.
 *
 * @example const banner = <ConflictsBanner group={group} collection={peer.collection('settings', { of: text() })} />
 */
export function ConflictsBanner<Value>({ group, ...props }: BannerProps<Value>): ReactNode {
  const { groups, words } = useDialogs()
  const people = usePeople(groups, props.collection?.peer as Peer | undefined)
  const nameOf = (writer: string): string | undefined => {
    const person = people?.personOf(writer)
    const name = person && words.personName(person)
    return name !== undefined && person?.isSelf ? words.self(name) : name
  }
  const { isReadOnly } = group
  return <ConflictReview {...props} {...{ nameOf, isReadOnly }} words={words.conflicts} />
}
