/** The page that `dynamesh browse` serves: it joins the cluster, or says why it cannot. */
import { useEffect, useState } from 'preact/hooks'
import { errorWords, type ErrorWords } from '../model/error-words.ts'
import type { Started } from '../model/start-peer.ts'
import { StartFailed, Starting } from '../view/start-screen.tsx'
import { startVisitor, takePass } from './command.ts'
import { DataBrowser } from './data-browser.tsx'

export function Browse() {
  const [state, setState] = useState<{ readonly started?: Started; readonly error?: ErrorWords }>(
    {}
  )
  const start = (): void => {
    takePass()
    setState({})
    startVisitor().then(
      started => setState({ started }),
      (error: unknown) => setState({ error: errorWords(error, false) })
    )
  }
  useEffect(start, [])
  useEffect(() => {
    // A browser does not load the page again for a link that is pasted into its tab.
    const reload = (): void => void (location.hash.startsWith('#pass=') && location.reload())
    window.addEventListener('hashchange', reload)
    return () => window.removeEventListener('hashchange', reload)
  }, [])
  if (state.error !== undefined) return <StartFailed error={state.error} onStart={start} />
  return state.started === undefined ? <Starting /> : <DataBrowser started={state.started} />
}
