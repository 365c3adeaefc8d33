/** Questions in a dialog. The browser's own `prompt` and `confirm` would stop the sync meanwhile. */
import type { ReactNode } from 'react'
import { flushSync } from 'react-dom'
import { createRoot } from 'react-dom/client'

export const askIf = async (question: string, button: string) =>
  (await ask(question, button, <p>{question}</p>)) !== undefined

export async function askFor(label: string, button: string, text = '') {
  const field = <input name='text' defaultValue={text} autoComplete='off' required />
  const answer = await ask(
    label,
    button,
    <label>
      {label} {field}
    </label>
  )
  return (answer?.get('text') as string | undefined)?.trim()
}

async function ask(name: string, button: string, content: ReactNode) {
  const dialog = Object.assign(document.createElement('dialog'), {
    className: 'card',
    ariaLabel: name
  })
  const root = createRoot(document.body.appendChild(dialog))
  const form = (
    <form method='dialog'>
      {content}
      <footer>
        <button type='button' onClick={() => dialog.close()}>
          Cancel
        </button>
        <button value='yes'>{button}</button>
      </footer>
    </form>
  )
  flushSync(() => root.render(form))
  dialog.showModal()
  await new Promise(resolve => dialog.addEventListener('close', resolve))
  const answer = new FormData(dialog.querySelector('form') ?? undefined)
  root.unmount()
  dialog.remove()
  return dialog.returnValue === 'yes' ? answer : undefined
}
