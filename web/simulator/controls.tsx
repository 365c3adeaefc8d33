/** The simulator's speed, and the form that starts it anew. */
import { useEffect, useState } from 'preact/hooks'
import { peersMax, seedMax, type Setting } from './setting.ts'

export function SpeedChoice({
  speed,
  onSpeed
}: {
  readonly speed: number
  readonly onSpeed: (speed: number) => void
}) {
  return (
    <span class='choices' role='radiogroup' aria-label='Speed'>
      {[0.1, 1, 10].map(each => (
        <label key={each} class='choice'>
          <input
            type='radio'
            name='speed'
            checked={speed === each}
            onChange={() => onSpeed(each)}
          />
          <span>{each}×</span>
        </label>
      ))}
    </span>
  )
}

export function SettingForm({
  setting,
  onBegin
}: {
  readonly setting: Setting
  readonly onBegin: (setting: Setting) => void
}) {
  const [typed, setTyped] = useState<{ readonly seed?: string; readonly peers?: string }>({})
  useEffect(() => setTyped({}), [setting])
  const values = { ...setting, ...typed }
  const field = (name: 'seed' | 'peers', max: number) => (
    <input
      class='input'
      type='number'
      required
      min={1}
      max={max}
      value={values[name]}
      onInput={event => setTyped({ ...typed, [name]: event.currentTarget.value })}
    />
  )
  const submit = (event: Event): void => {
    event.preventDefault()
    onBegin({ seed: Number(values.seed), peers: Number(values.peers), story: 0 })
  }
  return (
    <form class='button-row setting-form' onSubmit={submit}>
      <label>Seed {field('seed', seedMax)}</label>
      <label>Peers {field('peers', peersMax)}</label>
      <button class='button'>Reset</button>
    </form>
  )
}
