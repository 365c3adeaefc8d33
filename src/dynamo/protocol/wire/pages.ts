/**
 * Packs and unpacks the messages that carry a *page* of writes: `forward-put`, `replicate`, and
 * their replies. The first write is in the message's own fields, and the others are in `more`. So a
 * single put is a page of one, and that is the message which wire version 7 has.
 */
import { mapped, none } from '../../core/containers/short-list.ts'
import type { PeerId } from '../../core/identifiers.ts'
import type { KeyCopy, MessageOf, PutAnswer, ReplicaStatus } from './messages.ts'
import type { WireVersions } from './versions.ts'

/** False for a server of 0.10.0, and for a peer whose version is unknown until it has connected. */
export function readsPages(versions: WireVersions, peer: PeerId): boolean {
  return versions.with(peer) >= 8
}

/** Each put of a page, with the fields that they share. */
export function putsIn(page: MessageOf<'forward-put'>): readonly MessageOf<'forward-put'>[] {
  return [page, ...mapped(page.more, put => ({ ...page, ...put }))]
}

export function copiesIn(page: MessageOf<'replicate'>): readonly KeyCopy[] {
  return [page, ...page.more]
}

export function statusesIn({ status, more }: MessageOf<'replicated'>): readonly ReplicaStatus[] {
  return [status, ...more]
}

export function answersIn(page: MessageOf<'put-result'>): readonly PutAnswer[] {
  let quorum: Quorum = page
  const others = mapped(page.more, result => {
    const { status, dot, stamp, wallTime, siblings, reason, isAlone } = result
    const { acknowledged, hinted, n, isOverload } = (quorum = result.quorum ?? quorum)
    return {
      status,
      dot,
      stamp,
      wallTime,
      acknowledged,
      hinted,
      siblings,
      n,
      reason,
      isOverload,
      isAlone
    }
  })
  return [page, ...others]
}

export function replicatedOf(
  id: number,
  statuses: readonly ReplicaStatus[],
  alone: readonly number[] = none
): MessageOf<'replicated'> {
  return {
    type: 'replicated',
    id,
    status: statuses[0] as ReplicaStatus,
    more: rest(statuses),
    alone
  }
}

export function putResultOf(id: number, answers: readonly PutAnswer[]): MessageOf<'put-result'> {
  const more = rest(answers).map((answer, before) => ({
    ...answer,
    quorum: isSameQuorum(answer, answers[before] as PutAnswer) ? undefined : answer
  }))
  return { type: 'put-result', id, ...(answers[0] as PutAnswer), more }
}

/**
 * Collects one result for each write of a page, in any order. `done` gets them once all are there.
 * Only a write's first result counts.
 */
export function collecting<Result>(
  count: number,
  done: (results: readonly Result[]) => void
): (index: number, result: Result) => void {
  const results = Array<Result | undefined>(count)
  let missing = count
  return (index, result) => {
    if (results[index] !== undefined) return
    results[index] = result
    if (--missing === 0) done(results as Result[])
  }
}

type Quorum = Pick<PutAnswer, 'acknowledged' | 'hinted' | 'n' | 'isOverload'>

/** A coordinator gives the puts that share a quorum the very same lists of peers. */
function isSameQuorum(a: Quorum, b: Quorum): boolean {
  const hasSamePeers = a.acknowledged === b.acknowledged && a.hinted === b.hinted
  return hasSamePeers && a.n === b.n && a.isOverload === b.isOverload
}

function rest<Item>(items: readonly Item[]): readonly Item[] {
  return items.length > 1 ? items.slice(1) : none
}
