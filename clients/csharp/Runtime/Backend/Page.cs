// Lists in answers.

#nullable enable

using System;
using System.Collections.Generic;
using System.Linq;

namespace Rookery
{
    /// <summary>A part of a long list.</summary>
    /// <typeparam name="T">The type of the items.</typeparam>
    public class Page<T>
    {
        internal Page(Json answer, string field, Func<Json, T> read)
        {
            Items = answer[field].ListOf(read);
            Cursor = answer["cursor"].AsStringOrNull();
        }

        /// <summary>The items of this page.</summary>
        public IReadOnlyList<T> Items { get; }

        /// <summary>The pagination cursor: pass it to the next call to get the next page. It is <c>null</c> on the last page.</summary>
        public string? Cursor { get; }
    }

    internal static class AnswerFields
    {
        public static IReadOnlyList<T> ListOf<T>(this Json list, Func<Json, T> read) => list.Items.Select(read).ToList();

        public static IReadOnlyList<string> Texts(this Json list) => list.ListOf(item => item.AsString());

        public static Json ToJson(this IEnumerable<string> texts) => Json.Array(texts.Select(text => (Json)text));

        /// <summary>Converts Unix milliseconds to a time, clamped to the range of <c>DateTimeOffset</c>.</summary>
        public static DateTimeOffset Time(this Json time) => DateTimeOffset.FromUnixTimeMilliseconds(
            Math.Clamp(time.AsLong(), DateTimeOffset.MinValue.ToUnixTimeMilliseconds(), DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()));

        /// <summary>Decodes a JSON payload, whether it arrived in a JSON frame or a MessagePack frame.</summary>
        public static Json Data(this Json payload) => Machine.Frames.ReadPayload("json", payload);
    }
}
