/**
 * A field that takes one line, and is empty again after Enter.
 *
 * @jsxImportSource react
 */
import type { SubmitEvent } from 'react'

export function Ask({
  label,
  lengthMax,
  onAnswer
}: {
  label: string
  lengthMax: number
  onAnswer: (answer: string) => void
}) {
  const submit = (event: SubmitEvent<HTMLFormElement>): void => {
    event.preventDefault()
    const answer = (new FormData(event.currentTarget).get('answer') as string).trim()
    event.currentTarget.reset()
    if (answer !== '') onAnswer(answer)
  }
  return (
    <form className='ask' onSubmit={submit}>
      <input
        name='answer'
        aria-label={label}
        placeholder={`+ ${label}`}
        maxLength={lengthMax}
        autoComplete='off'
        enterKeyHint='done'
      />
    </form>
  )
}
