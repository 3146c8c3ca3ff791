package hello

import (
	"testing"

	"github.com/inngest/inngestgo"
)

func TestAnEventStartsGreet(t *testing.T) {
	client, err := NewClient()
	if err != nil {
		t.Fatal(err)
	}
	if err := StartApp(t.Context(), client, "0"); err != nil {
		t.Fatal(err)
	}

	id, err := client.Send(t.Context(), inngestgo.GenericEvent[User]{Name: Arrived, Data: User{Name: "Grace"}})
	if err != nil {
		t.Fatal(err)
	}

	if result, err := ResultOf(t.Context(), id); err != nil || result != "Greeted Grace" {
		t.Fatalf("the result is %v, with the error %v", result, err)
	}
}
