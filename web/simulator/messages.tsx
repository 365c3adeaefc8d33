/** The last messages between simulated peers, as a list and as lines across the ring. */
import { useClusterView } from '../model/cluster-view.ts'
import { chordPath } from '../model/ring-geometry.ts'
import { MemberName } from '../view/member-badge.tsx'
import { memberPlaces } from '../view/ring-members.tsx'
import { secondsText, type Snapshot } from './commands.ts'

export function MessageLines({ messages }: Pick<Snapshot, 'messages'>) {
  const { members, looks } = useClusterView()
  const places = memberPlaces(members, looks)
  return (
    <g aria-hidden='true'>
      {messages.map(({ id, from, to }) => {
        const [start, end] = [places.get(from), places.get(to)]
        if (start === undefined || end === undefined) return undefined
        return (
          <path
            key={id}
            class='flash-line flash-exchange'
            d={chordPath(start.point, end.point)}
            pathLength={1}
          />
        )
      })}
    </g>
  )
}

export function MessageList({ messages }: Pick<Snapshot, 'messages'>) {
  return (
    <section class='panel members-panel' aria-labelledby='messages-heading'>
      <div class='panel-head'>
        <h2 id='messages-heading'>Messages</h2>
        <p class='fine'>{messages[0]?.id ?? 0} sent</p>
      </div>
      {messages.length === 0 && <p class='empty'>Step runs until the next message is sent.</p>}
      <ol class='activity'>
        {messages.map(({ id, atMs, from, to, type }) => (
          <li key={id} class='activity-line'>
            <time>{secondsText(atMs)}</time>
            <span class='activity-words'>
              <MemberName peerId={from} /> to <MemberName peerId={to} /> <code>{type}</code>
            </span>
          </li>
        ))}
      </ol>
    </section>
  )
}
