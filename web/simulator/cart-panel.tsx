/** Reads and writes the simulated cart through the selected peer. */
import { MemberName, MemberNames } from '../view/member-badge.tsx'
import type { Snapshot } from './commands.ts'
import { cartKey } from './setting.ts'
import type { Send } from './use-simulation.ts'

const goods = ['milk', 'eggs', 'tea', 'bread', 'figs', 'rice']

export function CartPanel({
  snapshot: { view, selected, result },
  send
}: {
  readonly snapshot: Snapshot
  readonly send: Send
}) {
  return (
    <section class='panel cart-panel' id='cart-panel' tabIndex={-1} aria-labelledby='cart-heading'>
      <div class='key-title'>
        <h2 id='cart-heading'>{cartKey}</h2>
        <p class='owners'>
          <span class='owners-word'>Owners</span>
          <MemberNames peerIds={view.placement.owners} />
        </p>
        <p class='owners'>
          <span class='owners-word'>Requests go through</span>
          <MemberName peerId={selected} />
        </p>
      </div>
      <div class='button-row'>
        <button type='button' class='button button-small' onClick={() => send({ kind: 'get' })}>
          Get
        </button>
        <div class='goods'>
          {goods.map(item => (
            <button
              key={item}
              type='button'
              class='button button-small'
              aria-label={`Add ${item}`}
              onClick={() => send({ kind: 'put', item })}
            >
              <span aria-hidden='true'>+ </span>
              {item}
            </button>
          ))}
        </div>
      </div>
      <p class='fine' role='status'>
        {result === '' ? 'Adding reads the cart, merges its siblings, and writes it back.' : result}
      </p>
    </section>
  )
}
