/** The console's questions to `dynamesh browse`. */
import { useEffect, useState } from 'preact/hooks'
import type { Questions, Readings, Refused } from '../../src/cli/console/questions.ts'
import { passHeaders } from '../model/pass.ts'

export type * from '../../src/cli/console/questions.ts'

export interface Reading<Answer> {
  readonly answer?: Answer | undefined
  readonly refused?: Refused | undefined
}

const silence: Refused = {
  code: 'ERR_NETWORK',
  message: 'dynamesh browse does not answer. Run it, and open the link that it prints.',
  mayBeWritten: true
}

/** Never rejects. */
export async function ask<Name extends keyof Questions>(
  name: Name,
  question: Questions[Name][0],
  signal: AbortSignal | null = null
): Promise<Reading<Questions[Name][1]>> {
  const init = { method: 'POST', headers: passHeaders(), body: JSON.stringify(question), signal }
  try {
    const response = await fetch(`./browse/${name}`, init)
    const body: unknown = await response.json()
    return response.ok ? { answer: body as Questions[Name][1] } : { refused: body as Refused }
  } catch {
    return { refused: silence }
  }
}

/**
 * Asks again when `revision` changes, and after each `everyMs` while the tab is seen. The last answer
 * to the same question stays meanwhile.
 */
export function useReading<Name extends keyof Readings>(
  name: Name,
  question: Questions[Name][0],
  revision: number,
  everyMs?: number
): Reading<Questions[Name][1]> {
  const asked = JSON.stringify([name, question])
  const [state, setState] = useState<Reading<Questions[Name][1]> & { readonly asked?: string }>({})
  useEffect(() => {
    const ended = new AbortController()
    let timer: number | undefined
    const later = (): void => {
      if (everyMs === undefined) return
      timer = window.setTimeout(() => (document.hidden ? later() : void read()), everyMs)
    }
    const read = async (): Promise<void> => {
      const { answer, refused } = await ask(name, question, ended.signal)
      if (ended.signal.aborted) return
      setState(last => ({
        asked,
        refused,
        answer: answer ?? (last.asked === asked ? last.answer : undefined)
      }))
      later()
    }
    void read()
    return () => (ended.abort(), clearTimeout(timer))
  }, [asked, revision, everyMs])
  return state.asked === asked ? state : {}
}
