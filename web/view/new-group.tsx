/** The first screen on a static host that names no relay. */
import { createInvite, type Invite } from 'dynamesh'
import { useState } from 'preact/hooks'
import { Mark } from './mark.tsx'

export function NewGroup({ onFounded }: { readonly onFounded: (group: Invite) => void }) {
  const [relay, setRelay] = useState('')
  const [isInvalid, setInvalid] = useState(false)
  const found = (event: Event): void => {
    event.preventDefault()
    try {
      onFounded(createInvite({ relays: relay.trim() }))
    } catch {
      setInvalid(true)
    }
  }
  return (
    <main class='plain-screen'>
      <Mark />
      <h1>Start a group of browsers</h1>
      <p>
        Each browser stores all data. They find each other at a relay, which cannot read it:{' '}
        <code class='command'>npx dynamesh relay</code> runs one.
      </p>
      <form class='editor' onSubmit={found}>
        <label htmlFor='relay' class='editor-label'>
          URL of the relay
        </label>
        <div class='key-form'>
          <input
            id='relay'
            class='input'
            inputMode='url'
            autocapitalize='none'
            placeholder='https://relay.example'
            aria-invalid={isInvalid}
            value={relay}
            onInput={event => setRelay(event.currentTarget.value)}
          />
          <button class='button button-main'>Start</button>
        </div>
        {isInvalid && (
          <p class='field-error' role='alert'>
            Give a URL like https://relay.example or http://localhost:4310, without “?” or “#”.
          </p>
        )}
      </form>
      <p class='fine'>
        To join a group, open its invite link. The{' '}
        <a class='link-button' href='?seed=1'>
          simulator
        </a>{' '}
        needs no relay.
      </p>
    </main>
  )
}
