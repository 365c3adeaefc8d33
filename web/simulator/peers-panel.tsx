/** The true state of every simulated peer and its disk, with the faults that a person can cause. */
import { MemberName } from '../view/member-badge.tsx'
import type { PeerAction, PeerRow, Snapshot } from './commands.ts'
import { peersMax } from './setting.ts'
import type { Send } from './use-simulation.ts'

export function PeersPanel({
  snapshot: { rows, selected },
  send
}: {
  readonly snapshot: Snapshot
  readonly send: Send
}) {
  return (
    <section class='panel' aria-labelledby='peers-heading'>
      <div class='panel-head'>
        <h2 id='peers-heading'>Peers and their disks</h2>
        <div class='button-row'>
          <button
            type='button'
            class='button button-small'
            disabled={rows.length >= peersMax}
            onClick={() => send({ kind: 'add' })}
          >
            Add a peer
          </button>
          <button type='button' class='button button-small' onClick={() => send({ kind: 'heal' })}>
            Heal the network
          </button>
        </div>
      </div>
      <ul class='peer-rows'>
        {rows.map(row => (
          <Row key={row.peer} row={row} isSelected={row.peer === selected} send={send} />
        ))}
      </ul>
      <p class='fine told'>
        Select a peer to send requests through it. Peers that are cut off still reach each other.
      </p>
    </section>
  )
}

function Row({
  row,
  isSelected,
  send
}: {
  readonly row: PeerRow
  readonly isSelected: boolean
  readonly send: Send
}) {
  const { peer, state, isCutOff, values, keys, hints } = row
  const isDown = state === 'crashed'
  const button = (kind: PeerAction, words: string) => (
    <button
      type='button'
      class='button button-small'
      aria-label={`${words} ${peer}`}
      onClick={() => send({ kind, peer })}
    >
      {words}
    </button>
  )
  return (
    <li class={isCutOff ? 'peer-row is-cut-off' : 'peer-row'}>
      <div class='peer-facts'>
        <label class='check'>
          <input
            type='radio'
            name='selected'
            aria-label={`Send requests through ${peer}`}
            checked={isSelected}
            onChange={() => send({ kind: 'select', peer })}
          />
          <MemberName peerId={peer} />
        </label>
        <span
          class={`tone tone-${isDown || isCutOff ? 'suspect' : state === 'up' ? 'good' : 'busy'}`}
        >
          <span class='tone-sign' aria-hidden='true' />
          {isCutOff ? `${state}, cut off` : state}
        </span>
      </div>
      <p class='peer-facts peer-disk'>
        <span class='fine'>{keys === 1 ? '1 key' : `${keys} keys`}</span>
        {values.map((value, index) => (
          <code key={index} class={values.length > 1 ? 'copy is-sibling' : 'copy'}>
            {value}
          </code>
        ))}
        {hints > 0 && (
          <span class='mark-fallback'>{hints === 1 ? '1 hint' : `${hints} hints`}</span>
        )}
      </p>
      <div class='button-row'>
        {isDown ? button('restart', 'Restart') : button('crash', 'Crash')}
        {button('move', isCutOff ? 'Connect' : 'Cut off')}
        {button('wipe', 'Wipe')}
        {isDown ? button('evict', 'Evict') : button('leave', 'Leave')}
      </div>
    </li>
  )
}
