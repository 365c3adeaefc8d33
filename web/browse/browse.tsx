/** The page that `dynamesh browse` serves: it joins the cluster, or says why it cannot. */
import { useEffect, useState } from 'preact/hooks'
import { errorWords, type ErrorWords } from '../model/error-words.ts'
import { usePass } from '../model/pass.ts'
import type { Started } from '../model/start-peer.ts'
import { StartFailed, Starting } from '../view/start-screen.tsx'
import { startVisitor } from './command.ts'
import { DataBrowser } from './data-browser.tsx'

export function Browse() {
  usePass()
  const [state, setState] = useState<{ readonly started?: Started; readonly error?: ErrorWords }>(
    {}
  )
  const start = (): void => {
    setState({})
    startVisitor().then(
      started => setState({ started }),
      (error: unknown) => setState({ error: errorWords(error, false) })
    )
  }
  useEffect(start, [])
  if (state.error !== undefined) return <StartFailed error={state.error} onStart={start} />
  return state.started === undefined ? <Starting /> : <DataBrowser started={state.started} />
}
