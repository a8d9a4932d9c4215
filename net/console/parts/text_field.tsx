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

/** A label with a field below it. The browser proposes nothing: names of databases are no addresses. */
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
