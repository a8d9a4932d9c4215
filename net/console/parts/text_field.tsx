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
 * A labeled text input. Autocomplete is off so that the browser does not suggest the user's personal details
 * in fields labeled as names.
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
