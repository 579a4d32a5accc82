package wire

import (
	"fmt"
	"strings"
	"testing"
)

func TestNamesAreEscapedByteByByte(t *testing.T) {
	if got, want := EscapeName("a-Z_0. ,=%é\xff"), "a-Z_0.%20%2C%3D%25%C3%A9%FF"; got != want {
		t.Errorf("the name is %q, want %q", got, want)
	}
}

func TestOnlyValidUsesAreParsed(t *testing.T) {
	withElements := func(count int) string {
		var header strings.Builder
		header.WriteString("1")
		for i := range count {
			fmt.Fprintf(&header, ",db%d=w", i)
		}
		return header.String()
	}

	for _, header := range []string{"1", "1,a=r,b%2C=s,c=w", "1,a=s:0:1:http://[::1]:80", withElements(maxHeaderUses)} {
		if uses, ok := ParseUses(header); !ok || uses.String() != header {
			t.Errorf("%.50q yields %.50q", header, uses)
		}
	}

	invalid := []string{
		"1,", "11", "1,=w", "1,a%2c=w", "1,a=s:", "1,a=r:x", "1,a=w\n", "1,a=w,1", withElements(maxHeaderUses + 1),
	}
	for _, header := range invalid {
		if _, ok := ParseUses(header); ok {
			t.Errorf("%.50q is accepted", header)
		}
	}
}

func TestStrongerUsePrevailsAndKeepsItsHolder(t *testing.T) {
	earlier, _ := ParseUses("1,a=r,b=s:first,c=s:first,d=w,e=s:first")
	later, _ := ParseUses("1,a=s,b=s,c=w,d=s:second,e=r,f=r")

	if got, want := earlier.With(later...).String(), "1,a=s,b=s:first,c=w,d=w,e=s:first,f=r"; got != want {
		t.Errorf("the uses are %q, want %q", got, want)
	}
}
