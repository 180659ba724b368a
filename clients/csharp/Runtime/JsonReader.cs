// Reads JSON text (RFC 8259).

#nullable enable

using System;
using System.Collections.Generic;
using System.Globalization;
using System.Text;

namespace Rookery
{
    internal sealed class JsonReader
    {
        private readonly string text;
        private readonly bool cutsDeepValues;
        private int at;

        private JsonReader(string text, bool cutsDeepValues) => (this.text, this.cutsDeepValues) = (text, cutsDeepValues);

        private char Next => at < text.Length ? text[at] : '\0';

        public static Json Read(string text) => Read(text, false);

        /// <summary>
        /// Parses JSON received from a node. Parts of it may come from any player, so an array or object that is nested too
        /// deeply is read as null instead of failing.
        /// </summary>
        public static Json ReadRelayed(string text) => Read(text, true);

        private static Json Read(string text, bool cutsDeepValues)
        {
            var reader = new JsonReader(text ?? throw new ArgumentNullException(nameof(text)), cutsDeepValues);
            reader.Take('\uFEFF');
            var value = reader.Value(0);
            reader.SkipSpace();
            return reader.at == text.Length ? value : throw reader.Expected("the end");
        }

        private Json Value(int depth)
        {
            if (depth > JsonWriter.DepthMax) throw Expected("at most 256 levels");
            SkipSpace();
            if (cutsDeepValues && depth == JsonWriter.DepthMax && Next is '{' or '[') return Skip();
            if (Take('{')) return Object(depth);
            if (Take('[')) return Array(depth);
            if (Take('"')) return String();
            if (Take("true")) return true;
            if (Take("false")) return false;
            return Take("null") ? Json.Null : Number();
        }

        // Passes over an array or object, without recursion.
        private Json Skip()
        {
            var open = 0;
            do
            {
                if (at == text.Length) throw Expected("] or }");
                var sign = text[at++];
                if (sign == '"') String();
                else if (sign is '{' or '[') open++;
                else if (sign is '}' or ']') open--;
            } while (open > 0);
            return Json.Null;
        }

        private Json Object(int depth)
        {
            var fields = new Json();
            if (TakeAfterSpace('}')) return fields;
            do
            {
                var name = TakeAfterSpace('"') ? String() : throw Expected("a name in quotes");
                fields[name] = TakeAfterSpace(':') ? Value(depth + 1) : throw Expected("a colon");
            } while (TakeAfterSpace(','));
            return Take('}') ? fields : throw Expected("a comma or }");
        }

        private Json Array(int depth)
        {
            var items = new List<Json>();
            if (TakeAfterSpace(']')) return Json.Array(items);
            do
            {
                items.Add(Value(depth + 1));
            } while (TakeAfterSpace(','));
            return Take(']') ? Json.Array(items) : throw Expected("a comma or ]");
        }

        private string String()
        {
            var (value, hasSurrogate) = (new StringBuilder(), false);
            while (!Take('"'))
            {
                if (Next < ' ') throw Expected("a closing quote");
                var unit = Take('\\') ? Escaped() : text[at++];
                hasSurrogate |= char.IsSurrogate(unit);
                value.Append(unit);
            }
            // A script that cuts a text can leave half of a surrogate pair. UTF-8 has U+FFFD in its place.
            return hasSurrogate ? Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(value.ToString())) : value.ToString();
        }

        private char Escaped()
        {
            var escape = "\"\\/bfnrt".IndexOf(Next);
            if (escape >= 0 && Take(Next)) return "\"\\/\b\f\n\r\t"[escape];
            var digits = Take('u') && at + 4 <= text.Length ? text.Substring(at, 4) : "";
            if (!ushort.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var unit)) throw Expected("an escape");
            at += 4;
            return (char)unit;
        }

        private Json Number()
        {
            var start = at;
            Take('-');
            if (!Take('0')) Digits("a value");
            if (Take('.')) Digits("a digit");
            if (Take('e') || Take('E'))
            {
                if (!Take('+')) Take('-');
                Digits("a digit");
            }
            var isLong = at - start > 15;
            if (isLong && long.TryParse(text.AsSpan(start, at - start), NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var whole)) return whole;
            // Only Mono fails here, at a number that is too large.
            var isRead = double.TryParse(text.AsSpan(start, at - start), NumberStyles.Float, CultureInfo.InvariantCulture, out var number);
            return isRead ? number : text[start] == '-' ? double.NegativeInfinity : double.PositiveInfinity;
        }

        private void Digits(string what)
        {
            var start = at;
            while (Next >= '0' && Next <= '9') at++;
            if (at == start) throw Expected(what);
        }

        private void SkipSpace()
        {
            while (Next == ' ' || Next == '\n' || Next == '\r' || Next == '\t') at++;
        }

        private bool TakeAfterSpace(char wanted)
        {
            SkipSpace();
            return Take(wanted);
        }

        private bool Take(char wanted)
        {
            if (Next != wanted) return false;
            at++;
            return true;
        }

        private bool Take(string word)
        {
            if (string.CompareOrdinal(text, at, word, 0, word.Length) != 0) return false;
            at += word.Length;
            return true;
        }

        private FormatException Expected(string what) =>
            new FormatException(FormattableString.Invariant($"not JSON: expected {what} at character {at + 1}"));
    }
}
