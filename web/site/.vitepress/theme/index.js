/** The default theme, in the reader's own fonts. */
import './manual.css'

export { default } from 'vitepress/theme-without-fonts'
