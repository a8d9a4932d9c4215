import type { InputHTMLAttributes } from "preact";

interface TextFieldProps extends
  Pick<
    InputHTMLAttributes<HTMLInputElement>,
    "required" | "autofocus" | "placeholder" | "spellcheck" | "autocapitalize"
  > {
  readonly label: string;
  readonly value: string;
  readonly onChange: (value: string) => void;
}

/**
 * A labeled text input. Autocomplete is off, because the browser would suggest the user's personal details in
 * a field labeled "Name".
 */
export function TextField({ label, value, onChange, ...rest }: TextFieldProps) {
  return (
    <label class="field">
      <span>{label}</span>
      <input
        {...rest}
        autocomplete="off"
        value={value}
        onInput={({ currentTarget }) => onChange(currentTarget.value)}
      />
    </label>
  );
}
