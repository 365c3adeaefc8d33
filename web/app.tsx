/** The page as a whole: starting, failed, stopped, or running. */
import { useCallback, useEffect, useState } from 'preact/hooks'
import type { ErrorWords } from './model/error-words.ts'
import { errorWords } from './model/error-words.ts'
import {
  followPastedInvites,
  forgetInvite,
  type Agrees,
  type Invitation
} from './model/invitation.ts'
import type { Started } from './model/start-peer.ts'
import { startPeer } from './model/start-peer.ts'
import { Bench } from './view/bench.tsx'
import { Invited, StartFailed, Starting, Stopped } from './view/start-screen.tsx'

type Phase =
  | { readonly name: 'starting' }
  | {
      readonly name: 'invited'
      readonly invite: Invitation
      readonly difference: string
      readonly answer: (agrees: boolean) => void
    }
  | { readonly name: 'failed'; readonly error: ErrorWords }
  | { readonly name: 'running'; readonly started: Started }
  | { readonly name: 'stopped'; readonly hasLeft: boolean }

export function App() {
  const [phase, setPhase] = useState<Phase>({ name: 'starting' })
  const start = useCallback((inMemory: boolean) => {
    setPhase({ name: 'starting' })
    const agrees: Agrees = (invite, difference) =>
      new Promise(resolve => {
        const answer = (isAgreed: boolean): void => {
          setPhase({ name: 'starting' })
          resolve(isAgreed)
        }
        setPhase({ name: 'invited', invite, difference, answer })
      })
    startPeer(inMemory, agrees).then(
      started => setPhase({ name: 'running', started }),
      (error: unknown) => setPhase({ name: 'failed', error: errorWords(error, false) })
    )
  }, [])
  useEffect(() => start(false), [])
  useEffect(followPastedInvites, [])
  const ended = (hasLeft: boolean): void => {
    if (hasLeft) forgetInvite()
    setPhase({ name: 'stopped', hasLeft })
  }
  if (phase.name === 'starting') return <Starting />
  if (phase.name === 'invited')
    return <Invited invite={phase.invite} difference={phase.difference} onAnswer={phase.answer} />
  if (phase.name === 'failed') return <StartFailed error={phase.error} onStart={start} />
  if (phase.name === 'stopped')
    return <Stopped hasLeft={phase.hasLeft} onStart={() => start(false)} />
  return <Bench started={phase.started} onStopped={ended} />
}
