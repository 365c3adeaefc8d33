/** A field for each data type. Only what the operator types changes the value. */
import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { visibleText } from '../model/plain-text.ts'
import { PlainText } from '../view/plain-text.tsx'
import type { Shape } from './command.ts'

interface FieldProps {
  /** The whole entry has none. */
  readonly name: string | undefined
  readonly shape: Shape
  readonly value: unknown
  readonly onChange: (value: unknown) => void
  /** Only for the entry of a map. */
  readonly onRemove?: (() => void) | undefined
}

type Parts = Readonly<Record<string, unknown>>

export function ValueField(props: FieldProps) {
  const { shape, value, onChange } = props
  const label = labelOf(props)
  // A field that began as JSON stays so while it is typed in.
  const [isJson] = useState(() => !fits(shape, value))
  if (isJson) return <JsonField {...props} />
  if (shape.kind === 'record' || shape.kind === 'map') return <PartsField {...props} />
  if (shape.kind === 'set') return <SetField {...props} />
  return (
    <Frame {...props}>
      {shape.kind === 'flag' ? (
        <input
          type='checkbox'
          aria-label={label}
          checked={value === true}
          onChange={({ currentTarget }) => onChange(currentTarget.checked)}
        />
      ) : shape.kind === 'text' ? (
        <textarea
          class='input'
          rows={1}
          dir='auto'
          spellcheck={false}
          aria-label={label}
          defaultValue={value as string}
          onInput={({ currentTarget }) => onChange(currentTarget.value)}
        />
      ) : (
        <input
          class='input'
          type='number'
          step={shape.kind === 'counter' ? 1 : 'any'}
          required
          aria-label={label}
          defaultValue={String(value)}
          // A browser submits no form while a field has no number.
          onInput={({ currentTarget: { valueAsNumber } }) =>
            Number.isFinite(valueAsNumber) && onChange(valueAsNumber)
          }
        />
      )}
    </Frame>
  )
}

export function JsonField(props: FieldProps) {
  const [text, setText] = useState(() => JSON.stringify(props.value, undefined, 2))
  const [why, setWhy] = useState('')
  const take = (field: HTMLTextAreaElement): void => {
    setText(field.value)
    try {
      props.onChange(JSON.parse(field.value, unlessRounded))
      field.setCustomValidity('')
    } catch (error) {
      field.setCustomValidity((error as Error).message)
    }
    setWhy(field.validationMessage)
  }
  return (
    <Frame {...props} shape={{ kind: 'json', blank: null }}>
      <textarea
        class='input mono'
        rows={1}
        spellcheck={false}
        aria-label={labelOf(props)}
        value={text}
        onInput={({ currentTarget }) => take(currentTarget)}
      />
      {why !== '' && <p class='field-error'>{why}</p>}
    </Frame>
  )
}

function PartsField(props: FieldProps) {
  const { name, shape, onChange } = props
  const parts = props.value as Parts
  const shapes =
    shape.kind === 'map'
      ? Object.keys(parts).map(key => [key, shape.of] as const)
      : shape.kind === 'record'
        ? shape.fields
        : []
  const without = (key: string): Parts =>
    Object.fromEntries(Object.entries(parts).filter(([other]) => other !== key))
  const fields = (
    <div class={name === undefined ? 'fields' : 'fields fields-inner'}>
      {shapes.map(([key, inner]) => (
        <ValueField
          key={key}
          name={key}
          shape={inner}
          value={Object.hasOwn(parts, key) ? parts[key] : inner.blank}
          onChange={part => onChange({ ...parts, [key]: part })}
          onRemove={shape.kind === 'map' ? () => onChange(without(key)) : undefined}
        />
      ))}
      {shape.kind === 'map' && (
        <Adder
          label={`New key of ${labelOf(props)}`}
          onAdd={key => Object.hasOwn(parts, key) || onChange({ ...parts, [key]: shape.of.blank })}
        />
      )}
    </div>
  )
  return name === undefined ? fields : <Frame {...props}>{fields}</Frame>
}

function SetField(props: FieldProps) {
  const elements = props.value as readonly (string | number)[]
  const hasNumbers = elements.length > 0 && elements.every(each => typeof each === 'number')
  const add = (text: string): void => {
    const element = hasNumbers && Number.isFinite(Number(text)) ? Number(text) : text
    if (!elements.includes(element)) props.onChange([...elements, element])
  }
  return (
    <Frame {...props}>
      <ul class='chips'>
        {elements.map(element => (
          <li
            key={JSON.stringify(element)}
            class={typeof element === 'number' ? 'tag mono' : 'tag'}
          >
            <PlainText text={String(element)} />
            <button
              type='button'
              aria-label={`Remove ${visibleText(String(element))}`}
              onClick={() => props.onChange(elements.filter(other => other !== element))}
            >
              ×
            </button>
          </li>
        ))}
      </ul>
      <Adder label={`New element of ${labelOf(props)}`} onAdd={add} />
    </Frame>
  )
}

function Adder({
  label,
  onAdd
}: {
  readonly label: string
  readonly onAdd: (text: string) => void
}) {
  const [text, setText] = useState('')
  const add = (event: Event): void => {
    event.preventDefault()
    if (text !== '') onAdd(text)
    setText('')
  }
  return (
    <div class='adder'>
      <input
        // What is typed here and not added would be lost at Save.
        ref={field => field?.setCustomValidity(text === '' ? '' : 'Add this, or clear the field.')}
        class='input'
        aria-label={label}
        placeholder={label}
        value={text}
        onInput={({ currentTarget }) => setText(currentTarget.value)}
        onKeyDown={event => event.key === 'Enter' && !event.isComposing && add(event)}
      />
      <button type='button' class='button' aria-label={`Add: ${label}`} onClick={add}>
        +
      </button>
    </div>
  )
}

function Frame(props: FieldProps & { readonly children: ComponentChildren }) {
  const { name = 'value', shape, onRemove, children } = props
  return (
    <div class={`field field-${shape.kind}`}>
      <div class='field-name'>
        <PlainText text={name} />
        <span class='field-kind'>{shape.kind}</span>
        {onRemove !== undefined && (
          <button
            type='button'
            class='link-button'
            aria-label={`Remove ${labelOf(props)}`}
            onClick={onRemove}
          >
            Remove
          </button>
        )}
      </div>
      {children}
    </div>
  )
}

const labelOf = ({ name = 'value' }: FieldProps): string => visibleText(name)

/** A register whose fallback is a text may hold anything, and so may what was typed as JSON. */
function fits({ kind }: Shape, value: unknown): boolean {
  if (kind === 'set') return Array.isArray(value)
  if (kind === 'record' || kind === 'map')
    return typeof value === 'object' && value !== null && !Array.isArray(value)
  const types = { text: 'string', number: 'number', counter: 'number', flag: 'boolean', json: '' }
  return typeof value === types[kind]
}

function unlessRounded(
  _name: string,
  value: unknown,
  read?: { readonly source?: string }
): unknown {
  const isLong = typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER
  if (isLong && read?.source !== JSON.stringify(value))
    throw new Error('JavaScript would round this number. Put it in quotes.')
  return value
}
